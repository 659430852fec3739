// Command sessionctl is the Starling client for people, scripts and bots. Each profile holds one account, and
// every command supports --json.
//
// This package turns flags into requests and results into text, with a file for each noun. The operations are
// in package service, which the daemon and chat use too. If a long-running process holds the profile, a
// command is forwarded to it (forwarding.go).
//
// Scripts rely on the JSON fields (package sessionapi) and the exit codes (package cli), so these are only
// ever added to.
package main

import (
	"context"
	"io"
	"os"
	"os/signal"
	"syscall"
	_ "time/tzdata" // containers and Windows have no zone files

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/contain"
	"github.com/starling-swarm/starling/internal/fault"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second Ctrl-C kills the process
	cobra.MousetrapHelpText = "" // or Cobra exits if Explorer has started the program: by a click, a link or at login
	args := os.Args[1:]
	if launcherBuild != "" && len(args) == 0 {
		args = []string{"desktop"}
	}
	os.Exit(run(ctx, args, os.Stdin, orDiscard(os.Stdout), orDiscard(os.Stderr)))
}

// orDiscard replaces an output that Starling.exe lacks because it has no console. A command fails if it cannot write.
func orDiscard(output *os.File) io.Writer {
	if launcherBuild == "" {
		return output
	}
	if _, err := output.Stat(); err != nil {
		return io.Discard
	}
	return output
}

// run executes one command line and returns the exit code.
func run(ctx context.Context, args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	return newApp(stdin, cli.NewOutput(stdout), cli.NewOutput(stderr)).run(ctx, args)
}

func (a *app) run(ctx context.Context, args []string) (code int) {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	a.args, a.Fail = args, fail
	err := contain.Run(func() error {
		defer a.Close()
		defer func() { a.stopNotes() }()
		code = cli.Main(ctx, a.rootCommand(), args, a.In, a.Out, a.Err)
		a.Maintain(ctx) // the result or the error is printed by now
		return nil
	})
	if err != nil { // Go exits with code 2 after a panic, which would look like a usage error
		return cli.Report(a.Err, a.JSON, fault.New(fault.Internal, "sessionctl", "%v", err))
	}
	return code
}
