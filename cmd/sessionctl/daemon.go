package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cmd/internal/app/desktop"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/cli"
)

func (a *app) daemonCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "daemon",
		Short: "Keep a profile connected and serve other programs",
		Long: `"daemon run" keeps a profile open and connected. Other commands of the profile use it
automatically, which makes them faster. Programs call it with JSON-RPC 2.0, one object per
line, on the socket in the profile's directory. "sessionctl schema" lists the methods, and
"sessionctl rpc" calls one.`,
		GroupID: "bots",
		Example: `  sessionctl daemon run
  sessionctl --profile alice,bob daemon run      # two profiles, one process
  sessionctl daemon install                      # start it at login`,
	}
	stdio, httpAddr := false, ""
	run := &cobra.Command{
		Use:   "run [--stdio] [--http ADDR]",
		Short: "Keep the profile connected until stopped",
		Long: `run keeps the profile open and connected until Ctrl-C or "daemon stop". With --stdio it
also serves its standard input and output, and exits when the input ends.

With --http it also serves a loopback port, for programs with a token (see "daemon
token"). POST / takes JSON-RPC, and GET /events streams the event log as server-sent
events.`,
		Example: `  sessionctl daemon run
  echo '{"jsonrpc":"2.0","id":1,"method":"conv.list"}' | sessionctl daemon run --stdio`,
		Args: exactly(),
		RunE: func(cmd *cobra.Command, _ []string) error { return a.runDaemons(cmd.Context(), stdio, httpAddr) },
	}
	run.Flags().StringVar(&httpAddr, "http", "", "also serve HTTP on `ADDR`, such as 127.0.0.1:7788")
	run.Flags().BoolVar(&stdio, "stdio", false, "also serve standard input and output")
	c.AddCommand(run, a.daemonInstallCommand(), a.tokenCommand(),
		bind(a, &cobra.Command{Use: "status", Example: "  sessionctl daemon status --json", Args: exactly()},
			(*service.Service).DaemonStatus, noParams, a.writeDaemonStatus),
		bind(a, &cobra.Command{Use: "stop", Example: "  sessionctl daemon stop", Args: exactly()},
			(*service.Service).StopDaemon, noParams, writeSummary))
	return c
}

func (a *app) writeDaemonStatus(w io.Writer, st render.Style, s sessionapi.DaemonStatus) {
	state := st.Green("connected")
	if !s.Online {
		state = "not connected"
	}
	fmt.Fprintf(w, "%s, process %d, since %s\n", state, s.PID, render.Minute(time.Time(s.Since), a.zone))
	if s.Mailbox.Problem != "" {
		fmt.Fprintln(w, st.Yellow("! ")+render.Printable(s.Mailbox.Problem))
	}
	for _, f := range s.Failing {
		fmt.Fprintf(w, "%s %s: attempt %d at event %d failed %s: %s\n", st.Yellow("!"), render.Printable(f.Consumer), f.Attempt,
			f.Seq, render.Ago(time.Time(f.At), a.now()), render.Printable(f.Cause))
	}
}

func (a *app) daemonInstallCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "install",
		Short: "Make the daemon start at login",
		Long: `install writes a unit for the profile and prints how to start it: a systemd user unit on
Linux, a launch agent on macOS, and a script in the Startup folder on Windows. The unit
runs this program from its current path. A profile with a password needs --password-file,
because the unit cannot prompt. A proxy in the environment is stored in the profile.`,
		Example: "  sessionctl -p bot daemon install",
		Args:    exactly(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if _, err := os.Stat(a.ProfileDir()); errors.Is(err, os.ErrNotExist) {
				return a.NoProfile()
			}
			if err := a.keepProxy(cmd.Context(), "daemon install"); err != nil {
				return err
			}
			program, err := cli.LastingPath()
			if err != nil {
				return cli.Fail("daemon install", err)
			}
			home, err := filepath.Abs(a.Home)
			if err != nil {
				return cli.Fail("daemon install", err)
			}
			line := []string{program, "--home", home, "--profile", a.Profile}
			if a.passwordFile != "" {
				file, err := filepath.Abs(a.passwordFile)
				if err != nil {
					return cli.Fail("daemon install", err)
				}
				line = append(line, "--password-file", file)
			}
			unit, err := desktop.InstallDaemon(a.Profile, append(line, "daemon", "run"))
			if err != nil {
				return cli.Fail("daemon install", err)
			}
			if unit.Caveat != "" {
				a.Warn("%s", unit.Caveat)
			}
			doc := sessionapi.DaemonUnit{File: unit.Path}
			if err := a.Answer("daemon.unit", doc, func(w io.Writer, st render.Style) {
				fmt.Fprintf(w, "%s %s\n", st.Green("✓"), render.Printable(doc.File))
			}); err != nil {
				return err
			}
			a.Next("%s", unit.Start)
			return nil
		},
	}
}
