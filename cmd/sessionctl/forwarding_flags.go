package main

import (
	"context"
	"io"
	"path/filepath"
	"strings"

	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/daemon"
	"github.com/starling-swarm/starling/internal/cli"
)

func errVerboseBesideHolder() error {
	return cli.Usage("--verbose: another process holds the profile and does the work; stop it, or start that with --verbose")
}

// passFlagsToHolder is for commands that are not forwarded, and only call methods of a running daemon. It gives the daemon their
// cluster, and refuses the global flags that could have no effect.
func (a *app) passFlagsToHolder(ctx context.Context) error {
	switch {
	case a.Proxy != "":
		return cli.Usage("--proxy does not apply to a running daemon; give it to the daemon, or set the setting \"proxy\"")
	case a.verbose:
		return errVerboseBesideHolder()
	case a.Cluster == "":
		return nil
	}
	dir, err := filepath.Abs(a.Dir)
	if err != nil {
		return err
	}
	conn := a.DialHost(ctx)
	if conn == nil {
		return nil // the caller's next call reports that
	}
	defer conn.Close()
	stop, err := a.watchHolder(ctx, conn)
	if err != nil {
		return err
	}
	// Any command that opens the profile passes the cluster on. This one needs no network.
	line := sessionapi.CommandLine{Args: []string{"settings", "list", "--cluster", a.Cluster}, Dir: dir}
	caller := daemon.Caller{Process: a.Process, In: strings.NewReader(""), Out: cli.NewOutput(io.Discard).Relay,
		Err: cli.NewOutput(a.Err).Relay}
	exit, err := caller.Run(ctx, conn, line)
	err = stop(err)
	if err == nil && exit != cli.ExitOK { // the error is already printed
		return &cli.Error{Code: "SYS-100", Exit: exit, Silent: true}
	}
	return err
}
