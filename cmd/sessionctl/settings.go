package main

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
)

func (a *app) settingsCommand() *cobra.Command {
	c := &cobra.Command{
		Use:     "settings",
		Short:   "Show or change account and device settings",
		GroupID: "account",
		Example: `  sessionctl settings list
  sessionctl settings set receipts off
  sessionctl settings set pictures off`,
	}
	var r sessionapi.SettingRequest
	c.AddCommand(bind(a, listCommand("settings"), (*service.Service).ListSettings, noParams, writeSettings),
		bind(a, &cobra.Command{Use: "get NAME", Example: "  sessionctl settings get receipts",
			Args: exactly("NAME"), ValidArgs: service.SettingNames()}, (*service.Service).GetSetting, nameArg,
			func(w io.Writer, _ render.Style, s sessionapi.Setting) {
				fmt.Fprintln(w, render.Printable(service.SettingText(s)))
			}),
		bind(a, &cobra.Command{
			Use: "set NAME on|off|VALUE", Args: exactly("NAME", "on|off|VALUE"), ValidArgs: service.SettingNames(),
			Example: `  sessionctl settings set receipts off
  sessionctl settings set quiet on
  sessionctl settings set download-size 25MB
  sessionctl settings set language de
  sessionctl settings set proxy socks5://127.0.0.1:9050
  sessionctl settings set player "mpv --no-video"`,
		}, (*service.Service).SetSetting, withArgs(&r, &r.Name, &r.Value), writeSummary))
	return c
}

func writeSettings(w io.Writer, _ render.Style, all sessionapi.Settings) {
	t := render.NewTable("NAME", "VALUE", "APPLIES TO", "DESCRIPTION")
	for _, s := range all.Settings {
		scope := "all devices"
		if s.Here {
			scope = "this device"
		}
		t.Row(s.Name, service.SettingText(s), scope, s.About)
	}
	t.Write(w)
}
