// Command swarmd runs a node of a Starling cluster, and provides the commands that create, inspect and repair
// a cluster. See swarmd --help.
package main

import (
	"context"
	"io"
	"os"
	"os/signal"
	"slices"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/internal/cli"
)

func main() {
	// Not for commands that end at once.
	if slices.ContainsFunc(os.Args, func(arg string) bool {
		return slices.Contains([]string{"run", "dev", "create", "join"}, arg)
	}) {
		raiseTimerSlack()
	}
	if len(os.Args) > 1 {
		// Cobra exits if Explorer has started the program. That is right for a double click, but not for a shortcut.
		cobra.MousetrapHelpText = ""
	}
	os.Exit(run(os.Args[1:], os.Environ(), os.Stdin, os.Stdout, os.Stderr))
}

// run is the whole command. SIGINT and SIGTERM end the context; a second one ends the process at once.
func run(args, environ []string, stdin io.Reader, stdout, stderr io.Writer) int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop)
	return cli.Main(ctx, newRoot(environ), args, stdin, stdout, stderr)
}
