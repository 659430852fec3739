package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/cmd/sessionctl/internal/render"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/safefile"
	"github.com/starling-swarm/starling/internal/sessionapi"
)

// daemonState is a daemon as the commands see it that it plays.
type daemonState struct {
	app   *app
	ctx   context.Context // ends with the daemon
	since time.Time
	stop  func()
	notes notes

	mu    sync.Mutex
	hooks map[string]func() // what ends each, by name
}

func (a *app) daemonCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "daemon",
		Short: "Keep a profile connected and answer other programs",
		Long: `daemon run keeps a profile open and connected. Every other command of the profile uses it by itself
and is faster for it; programs talk to it through the socket in the profile's directory: JSON-RPC 2.0, one
object a line. "sessionctl schema" lists the methods, "sessionctl rpc" tries them.`,
		GroupID: "bots",
		Example: `  sessionctl daemon run
  sessionctl --profile alice,bob daemon run      # two profiles, one process
  sessionctl daemon install                      # a systemd unit that starts it with your login`,
	}
	stdio, web := false, ""
	run := &cobra.Command{
		Use:   "run [--stdio] [--http ADDR]",
		Short: "Keep the profile connected until stopped",
		Long: `run keeps the profile open and connected until Ctrl-C or "daemon stop". With --stdio it also answers
on its own standard input and output, and ends when the input does.

With --http it also answers on a port of this machine, for programs that carry a token ("daemon token"):
POST / takes JSON-RPC, GET /events gives the log of events as server-sent events.`,
		Example: `  sessionctl daemon run
  echo '{"jsonrpc":"2.0","id":1,"method":"conv.list"}' | sessionctl daemon run --stdio`,
		Args: exactly(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.runDaemons(cmd.Context(), stdio, web)
		},
	}
	run.Flags().StringVar(&web, "http", "",
		"answer programs with a token at `ADDR`, such as 127.0.0.1:7788")
	run.Flags().BoolVar(&stdio, "stdio", false, "answer on standard input and output too")
	c.AddCommand(run, &cobra.Command{
		Use:     "status",
		Short:   "Say whether a daemon has the profile",
		Example: "  sessionctl daemon status --json",
		Args:    exactly(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if a.daemon == nil {
				return a.noDaemon("daemon status")
			}
			doc := a.daemonStatus()
			return a.Answer("daemon.status", doc, func(w io.Writer, st render.Style) {
				state := st.Green("connected")
				if !doc.Online {
					state = "not connected"
				}
				fmt.Fprintf(w, "%s, process %d, since %s\n", state, doc.PID,
					a.daemon.since.Local().Format("2006-01-02 15:04"))
			})
		},
	}, &cobra.Command{
		Use:     "stop",
		Short:   "End the daemon that has the profile",
		Example: "  sessionctl daemon stop",
		Args:    exactly(),
		RunE: func(*cobra.Command, []string) error {
			if a.daemon == nil {
				return a.noDaemon("daemon stop")
			}
			time.AfterFunc(stopAfter, a.daemon.stop)
			return a.Answer("daemon.stopped", sessionapi.DaemonStopped{Profile: a.Profile},
				func(w io.Writer, st render.Style) { fmt.Fprintf(w, "%s the daemon ends\n", st.Green("✓")) })
		},
	}, a.daemonInstallCommand(), a.tokenCommand())
	return c
}

// stopAfter lets the answer to "daemon stop" leave before the daemon does.
const stopAfter = 100 * time.Millisecond

func (a *app) noDaemon(what string) error {
	if a.Forwarded {
		return cli.Fail(what, fault.New(fault.NotFound, "", "another command has profile %s, and no daemon",
			a.Profile))
	}
	return cli.Fail(what, fault.New(fault.NotFound, "", "no daemon has profile %s", a.Profile),
		a.Self()+" daemon run")
}

func (a *app) daemonStatus() sessionapi.DaemonStatus {
	return sessionapi.DaemonStatus{Profile: a.Profile, AccountID: a.Client.Account().ID.String(),
		PID: os.Getpid(), Socket: a.Socket(), Online: a.Client.Net().Connected,
		Since: sessionapi.Millis(a.daemon.since)}
}

// runDaemons runs one daemon for each profile that was named.
func (a *app) runDaemons(ctx context.Context, stdio bool, web string) error {
	profiles := strings.Split(a.Profile, ",")
	if len(profiles) == 1 {
		return a.runDaemon(ctx, stdio, web)
	}
	if stdio || web != "" {
		return cli.Usage("daemon run: --stdio and --http want one profile, got %d", len(profiles))
	}
	all, ctx := errgroup.WithContext(ctx)
	for _, name := range profiles {
		one := newApp(a.In, a.Out, a.Err)
		one.JSON, one.Quiet, one.NoInput, one.Yes = a.JSON, a.Quiet, a.NoInput, a.Yes
		one.Profile, one.Home, one.Cluster, one.Password = name, a.Home, a.Cluster, a.Password
		one.Program, one.Timeout, one.Logger, one.alerts.Self = a.Program, a.Timeout, a.Logger, one.Self()
		all.Go(func() error {
			defer one.Close()
			ctx, fail := context.WithCancelCause(ctx)
			defer fail(nil)
			one.Fail = fail
			return one.FinalError(ctx, one.runDaemon(ctx, false, ""))
		})
	}
	return all.Wait()
}

// runDaemon keeps the profile until ctx ends, somebody stops it, or with stdio the input ends.
func (a *app) runDaemon(ctx context.Context, stdio bool, web string) error {
	ctx, stop, err := a.startDaemon(ctx)
	if err != nil {
		return err
	}
	defer stop()
	if web != "" {
		closeWeb, err := a.serveHTTP(ctx, web)
		if err != nil {
			return err
		}
		defer closeWeb()
	}
	if stdio {
		a.server().ServePipe(ctx, a.In, answers{a.Out})
		return nil
	}
	if err := a.Answer("daemon.ready", a.daemonStatus(), func(w io.Writer, _ render.Style) {
		fmt.Fprintf(w, "%s answers at %s\n", a.Profile, a.Socket())
	}); err != nil {
		return err
	}
	<-ctx.Done()
	return nil // Ctrl-C is how it ends
}

// startDaemon opens the profile, connects it and answers others until stop. The context that it returns ends when
// somebody stops the daemon.
func (a *app) startDaemon(ctx context.Context) (kept context.Context, stop func(), err error) {
	c, err := a.Open(ctx)
	if err != nil {
		return nil, nil, err
	}
	a.LongRunning = true
	kept, cancel := context.WithCancel(ctx)
	a.daemon = &daemonState{app: a, ctx: kept, since: time.Now(), stop: cancel, hooks: map[string]func(){},
		notes: notes{added: make(chan struct{}, 1)}}
	a.noteEvents()
	a.Start(ctx, c)
	unhost := a.host()
	hooks, err := a.hooks(ctx)
	if err != nil {
		a.Warn("no hook runs: %v", err)
	}
	for _, k := range hooks {
		a.daemon.hook(k)
	}
	return kept, func() {
		cancel()
		a.daemon.unhook("")
		unhost()
	}, nil
}

// answers is standard output, which stays open.
type answers struct{ io.Writer }

func (answers) Close() error { return nil }

// unit is the systemd unit of a daemon.
const unit = `[Unit]
Description=Starling profile %s
After=network-online.target

[Service]
ExecStart=%s
Restart=on-failure
RestartSec=5
NoNewPrivileges=true

[Install]
WantedBy=default.target
`

func (a *app) daemonInstallCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "install",
		Short: "Write a systemd user unit that starts the daemon with your login",
		Long: `install writes a systemd user unit for the profile, and says how to start it. The unit starts this
program where it lies now. A profile with a password needs --password-file here, as nobody is there to be
asked.`,
		Example: "  sessionctl -p bot daemon install",
		Args:    exactly(),
		RunE: func(*cobra.Command, []string) error {
			if _, err := os.Stat(a.ProfileDir()); errors.Is(err, os.ErrNotExist) {
				return a.NoProfile()
			}
			program, err := os.Executable()
			if err != nil {
				return cli.Fail("daemon install", err)
			}
			line := []string{program, "--home", a.Home, "--profile", a.Profile}
			if a.secret != "" {
				file, err := filepath.Abs(a.secret)
				if err != nil {
					return cli.Fail("daemon install", err)
				}
				line = append(line, "--password-file", file)
			}
			config, err := os.UserConfigDir()
			if err != nil {
				return cli.Fail("daemon install", err)
			}
			dir, name := filepath.Join(config, "systemd", "user"), "starling-"+a.Profile+".service"
			text := fmt.Sprintf(unit, a.Profile, unitLine(append(line, "daemon", "run")))
			doc := sessionapi.DaemonUnit{File: filepath.Join(dir, name)}
			err = os.MkdirAll(dir, 0o755)
			if err = errors.Join(err, safefile.ReplaceMode(doc.File, []byte(text), 0o644)); err != nil {
				return cli.Fail("daemon install", err)
			}
			if err := a.Answer("daemon.unit", doc, func(w io.Writer, st render.Style) {
				fmt.Fprintf(w, "%s %s\n", st.Green("✓"), render.Printable(doc.File))
			}); err != nil {
				return err
			}
			a.Next("systemctl --user enable --now %s", name)
			return nil
		},
	}
}

// unitLine is a command line as systemd reads it.
func unitLine(words []string) string {
	for i, w := range words {
		w = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "%", "%%", "$", "$$").Replace(w)
		words[i] = `"` + w + `"`
	}
	return strings.Join(words, " ")
}
