package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/daemon"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/render"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/terminal"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/sessionapi"
)

// localCommands are the commands that a process does not play for others while it has the profile: they need none, or
// one that nobody has open, or read and write files of the one who types them.
var localCommands = []string{
	"__complete", "__completeNoDesc", "bench", "bot", "completion", "context", "demo",
	"e2e", "help", "init", "licenses", "man", "password", "profile", "recovery", "restore", "rpc",
	"schema", "version", "conv export", "daemon install", "daemon run", "device resume",
	"wait cluster", "account wipe",
}

// endlessCommands are the commands that go on until their user stops them. They are no methods: events.read is.
var endlessCommands = []string{"chat", "listen", "sync watch"}

func isForwardable(cmd *cobra.Command) bool {
	for _, flag := range []string{"words-file", "lost"} {
		if f := cmd.Flags().Lookup(flag); f != nil && f.Changed {
			return false
		}
	}
	if slices.Contains(attached(cmd), "-") { // a file that comes through a pipe may be of any size
		return false
	}
	join := verb(cmd) == "device link" && cmd.Flags().NArg() == 0
	return cmd.RunE != nil && !join && usesOpenProfile(verb(cmd))
}

// usesOpenProfile reports whether a verb is played for others.
func usesOpenProfile(verb string) bool {
	noun, _, _ := strings.Cut(verb, " ")
	return !slices.Contains(localCommands, noun) && !slices.Contains(localCommands, verb)
}

func isEndless(cmd *cobra.Command) bool {
	follow := cmd.Flags().Lookup("follow")
	return slices.Contains(endlessCommands, verb(cmd)) || follow != nil && follow.Changed
}

// methods are the verbs as other programs call them.
func methods() []daemon.Method {
	root := newApp(nil, io.Discard, io.Discard).rootCommand()
	return daemon.Methods(describe(root),
		func(verb string) bool { return usesOpenProfile(verb) && !slices.Contains(endlessCommands, verb) })
}

// attached returns the files that a command is to send.
func attached(cmd *cobra.Command) []string {
	files, _ := cmd.Flags().GetStringArray("file") // none if it has no such flag
	return files
}

// host answers other processes that want something of the profile until stop.
func (a *app) host() (stop func()) {
	srv := a.server()
	return a.Host(func(ctx context.Context, conn net.Conn) { srv.Serve(ctx, conn, conn) })
}

// server answers other programs with what verbs say on the open profile.
func (a *app) server() *daemon.Server { return &daemon.Server{Describe: methods, Execute: a.execute} }

// execute plays one command on the profile that this process has, and returns its exit code.
func (a *app) execute(ctx context.Context, cmd sessionapi.CommandLine, seat *daemon.RemoteTerminal,
	stdout, stderr io.Writer) int {
	forwarded := newApp(bytes.NewReader(cmd.In), cli.NewOutput(stdout), cli.NewOutput(stderr))
	forwarded.Client, forwarded.Forwarded, forwarded.CannotPrompt, forwarded.Dir = a.Client, true, cmd.Person, cmd.Dir
	forwarded.Profile, forwarded.Home, forwarded.daemon = a.Profile, a.Home, a.daemon
	if forwarded.ends = cmd.Ends; seat != nil {
		forwarded.seat, forwarded.In = seat, seat
	}
	defer forwarded.Close()
	stop := func() {}
	defer func() { stop() }()
	if a.daemon != nil && !a.Forwarded && cmd.Person {
		forwarded.begins = func() { stop = a.daemon.showNotes(forwarded, cmd.Screen != nil) }
	}
	return cli.Main(ctx, forwarded.rootCommand(), cmd.Args, forwarded.In, forwarded.Out, forwarded.Err)
}

// forwardOrRun has a command played by the process that has the profile, also if that takes it only after this
// one has looked. Where there is none it is played here.
func (a *app) forwardOrRun(cmd *cobra.Command) {
	here := cmd.RunE
	a.Yields = true
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		for {
			if asked, err := a.forward(cmd); asked {
				return err
			}
			a.Yielded = false
			if err := here(cmd, args); !a.Yielded {
				return err
			}
		}
	}
}

// forward has a command played by the process that has the profile, if there is one.
func (a *app) forward(cmd *cobra.Command) (asked bool, err error) {
	conn := a.DialHost(cmd.Context())
	if conn == nil {
		return false, nil
	}
	defer conn.Close()
	exit := 0
	line, err := a.commandLine(cmd)
	switch {
	case err != nil:
	case line.Live:
		exit, err = a.typeTo(cmd, conn, line)
		if errors.Is(err, io.EOF) && verb(cmd) == "chat" {
			a.note = "the daemon has ended; the messenger goes on without it"
			time.Sleep(restarts)
			return a.forward(cmd)
		}
	default:
		exit, err = daemon.Run(cmd.Context(), conn, line, nil, a.Out, a.Err)
	}
	switch {
	case err != nil && cmd.Context().Err() != nil && isEndless(cmd):
		err = nil // Ctrl-C is how it ends
	case errors.Is(err, io.EOF):
		err = cli.Fail("the answer broke off", fault.New(fault.Unavailable, "",
			"the command that has the profile has ended"))
	}
	if err == nil && exit != cli.ExitOK {
		err = &cli.Error{Code: "SYS-100", Exit: exit, Silent: true}
	}
	return true, err
}

// restarts is how soon a daemon that is started again has the profile.
const restarts = time.Second

// isLive reports whether people type to a command while it runs: to the messenger, and to end a recording.
func isLive(cmd *cobra.Command) bool {
	record := cmd.Flags().Lookup("record")
	return verb(cmd) == "chat" || record != nil && record.Changed
}

// typeTo has a command played that people type to while it runs. The messenger gets the whole terminal.
// Errors: those of daemon.Run and of the terminal.
func (a *app) typeTo(cmd *cobra.Command, conn net.Conn, line sessionapi.CommandLine) (exit int, err error) {
	plain, _ := cmd.Flags().GetBool("plain")
	_, screen := a.Screen()
	out := a.Out
	if screen != nil && verb(cmd) == "chat" && !plain {
		line.Screen, out = &sessionapi.Screen{Env: os.Environ()}, screen
		if line.Screen.Width, line.Screen.Height, err = term.GetSize(int(screen.Fd())); err != nil {
			return 0, err
		}
	}
	takeBack := func() {}
	typing := func(typed func(sessionapi.CommandInput) error) {
		if back, lendErr := a.ForwardInput(line.Screen != nil, typed); lendErr != nil {
			err = errors.Join(lendErr, conn.Close())
		} else {
			takeBack = back
		}
	}
	exit, runErr := daemon.Run(cmd.Context(), conn, line, typing, out, a.Err)
	takeBack()
	if runErr != nil && line.Screen != nil {
		terminal.ResetModes(screen)
	}
	return exit, cmp.Or(err, runErr)
}

// commandLine is the command that was typed, with what it reads.
func (a *app) commandLine(cmd *cobra.Command) (sessionapi.CommandLine, error) {
	out := sessionapi.CommandLine{Args: a.args, Person: render.IsTerminal(a.In), Live: isLive(cmd)}
	args := cmd.Flags().Args()
	reads := slices.Contains(args, "-") || cmd.Name() == "send" && len(args) == 1 && len(attached(cmd)) == 0
	var err error
	if out.Dir, err = filepath.Abs(a.Dir); err != nil {
		return out, err
	}
	if reads && !out.Person && !out.Live {
		out.In, err = a.readInput(2 * client.MaxText)
	}
	return out, err
}

// readInput returns stdin up to its end, or limit bytes of it. It remembers them: another process may have to
// execute the command after all.
func (a *app) readInput(limit int) ([]byte, error) {
	more, err := io.ReadAll(io.LimitReader(a.In, int64(limit-len(a.input))))
	a.input = append(a.input, more...)
	return a.input[:min(len(a.input), limit)], err
}
