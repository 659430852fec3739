package main

import (
	"cmp"
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/refs"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/render"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/sessionapi"
)

func onOff(on bool) string {
	if on {
		return "on"
	}
	return "off"
}

func (a *app) settingsCommand() *cobra.Command {
	c := &cobra.Command{
		Use:     "settings",
		Short:   "Settings of this account, on all its devices, and of this device alone",
		GroupID: "account",
		Example: `  sessionctl settings list
  sessionctl settings set receipts off
  sessionctl settings set pictures off`,
	}
	c.AddCommand(&cobra.Command{
		Use:     "list",
		Aliases: []string{"ls"},
		Short:   "List the settings",
		Example: "  sessionctl settings list --json",
		Args:    exactly(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			all, err := a.settings(cmd)
			if err != nil {
				return err
			}
			return a.Answer("settings.list", sessionapi.Settings{Settings: all}, func(w io.Writer, _ render.Style) {
				t := render.NewTable("NAME", "", "WHERE", "WHAT IT DOES")
				for _, s := range all {
					where := "all devices"
					if s.Here {
						where = "this device"
					}
					t.Row(s.Name, settingWords(s), where, s.About)
				}
				t.Write(w)
			})
		},
	}, &cobra.Command{
		Use:       "get NAME",
		Short:     "Print one setting",
		Example:   "  sessionctl settings get receipts",
		Args:      exactly("NAME"),
		ValidArgs: settingNames(),
		RunE: func(cmd *cobra.Command, args []string) error {
			all, err := a.settings(cmd)
			if err != nil {
				return err
			}
			for _, s := range all {
				if s.Name == args[0] {
					return a.Answer("setting", s,
						func(w io.Writer, _ render.Style) { fmt.Fprintln(w, settingWords(s)) })
				}
			}
			return a.noSetting(args[0])
		},
	}, &cobra.Command{
		Use:   "set NAME on|off|VALUE",
		Short: "Change a setting",
		Example: `  sessionctl settings set receipts off
  sessionctl settings set player "mpv --no-video"`,
		Args:      exactly("NAME", "on|off|VALUE"),
		ValidArgs: settingNames(),
		RunE: func(cmd *cobra.Command, args []string) error {
			if p, ok := findPreference(args[0]); ok {
				return a.setPreference(cmd.Context(), p, args[1])
			}
			if args[1] != "on" && args[1] != "off" {
				return cli.Usage("settings set %s %s: want on or off", args[0], args[1])
			}
			c, err := a.Online(cmd.Context())
			if err != nil {
				return err
			}
			on := args[1] == "on"
			if err := c.Set(cmd.Context(), args[0], on); err != nil {
				if fault.KindOf(err) == fault.NotFound {
					return a.noSetting(args[0])
				}
				return cli.Fail("settings set", err)
			}
			told := a.Answer("setting", sessionapi.Setting{Name: args[0], On: on},
				func(w io.Writer, st render.Style) {
					fmt.Fprintf(w, "%s %s is %s\n", st.Green("✓"), args[0], onOff(on))
				})
			return cmp.Or(a.Flush(cmd.Context(), c, "settings set"), told)
		},
	})
	return c
}

// settings returns those of the account, and those of this device.
func (a *app) settings(cmd *cobra.Command) ([]sessionapi.Setting, error) {
	c, err := a.OpenCached(cmd.Context())
	if err != nil {
		return nil, err
	}
	return settingsOf(cmd.Context(), c)
}

// settingsOf returns the settings of an account, and those of this device.
func settingsOf(ctx context.Context, c *client.Client) ([]sessionapi.Setting, error) {
	all, err := c.Settings(ctx)
	out := []sessionapi.Setting{}
	for _, s := range all {
		out = append(out, sessionapi.Setting{Name: s.Name, On: s.On, About: s.About})
	}
	for _, p := range preferences {
		if err == nil {
			var s sessionapi.Setting
			s, err = p.read(ctx, c)
			out = append(out, s)
		}
	}
	return out, err
}

func (a *app) noSetting(name string) error {
	e := cli.Fail("no setting "+render.Printable(name),
		fault.New(fault.NotFound, "find setting", "there is none of that name"))
	e.Typed, e.Meant = name, cli.Words(refs.Nearest(name, settingNames())...)
	e.Try = []string{a.Self() + " settings list"}
	return e
}
