package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/node"
)

func (a *app) joinCommand() *cobra.Command {
	var j node.Joining
	site := siteFlags{Site: &j.Site}
	var prepare bool
	var file string
	c := &cobra.Command{
		Use:   "join TOKEN",
		Short: "Join an existing cluster as a new node, and run it",
		Long: `Fetches the cluster file, creates the node's key and configuration, and runs the node. The
key never leaves this machine. Get the token from "swarmd join-token create" on the
founder's machine. If the directory already holds a node, the command runs it.

Open the ports first. The cluster admits the node only if the clocks agree and the nodes
reach each other.

The node's operator, zone and weight count once an admin has confirmed them, with the
token or with "swarmd node confirm".

If the package is installed, the files go to /etc/swarmd and /var/lib/swarmd, and systemd
runs the node. Otherwise it runs in the foreground.`,
		Example: `  sudo swarmd join starling:join/AQAA... --host b.example.net
  swarmd join starling:join/AQAA... --out ./node --prepare`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			const again = "swarmd join-token create   # on the operator's machine"
			var err error
			if j.Token, err = node.ParseJoinToken(args[0]); err != nil {
				return cli.Fail("", err, again)
			}
			if err := site.complete(); err != nil {
				return err
			}
			if file != "" {
				if j.File, err = node.ReadClusterFile(file); err != nil {
					return cli.Fail("read the cluster file", err)
				}
			}
			j.Elsewhere = prepare && !site.Packaged()
			wasMember := node.IsAdmitted(filepath.Join(site.Out, node.ConfigFile))
			config, made, err := node.Join(cmd.Context(), j)
			switch {
			case errors.Is(err, fault.Denied):
				return site.explain(err, again)
			case errors.Is(err, fault.Unavailable):
				return site.explain(err, "swarmd status   # on the operator's machine; its port for clients must be open")
			case err != nil:
				return site.explain(err)
			}
			if !made {
				site.Data = "" // the existing node keeps its directories
			}
			if !prepare {
				if err := a.admit(cmd, &j, config, made); err != nil {
					_ = site.handOver() // any files that remain are for the next attempt
					return err
				}
			}
			if err := site.handOver(); err != nil {
				return err
			}
			if made {
				fmt.Fprintf(cmd.OutOrStdout(), "made %s\n", config)
				if loaded, err := a.load(config, nil); err == nil && !j.Elsewhere {
					writePorts(cmd.Context(), cmd.ErrOrStderr(), loaded.Config)
				}
			}
			if wasMember {
				fmt.Fprintf(cmd.ErrOrStderr(), "%s holds a node of this cluster, so the token was not used. "+
					"To join as a new node:\n  %s\n", site.Out, resetHint(config))
			}
			if prepare {
				fmt.Fprintf(cmd.ErrOrStderr(), "next: %s\n", site.nextCommand())
				return nil
			}
			ready := func(ctx context.Context, admin *node.Admin) bool { return admin.IsReady(ctx) }
			return a.start(cmd, &site, ready, func() error {
				if !wasMember {
					fmt.Fprintf(cmd.ErrOrStderr(), "The node has joined. To test its ports: %s check\n",
						cli.Typed("swarmd"))
				}
				return nil
			})
		},
	}
	site.add(c, " (default: detected)")
	c.Flags().Lookup("port").Usage = "first of four ports (default 7700, or free ones on loopback); one below " +
		"1024 moves only the port for clients"
	c.Flags().StringVar(&file, "cluster-file", "", "read the cluster `FILE` instead of fetching it")
	c.Flags().BoolVar(&prepare, "prepare", false, "write the files but do not run the node")
	return c
}

// admit registers a new node before it runs, so that a refusal reaches the operator and not only the service's log.
func (a *app) admit(cmd *cobra.Command, j *node.Joining, config string, made bool) error {
	loaded, err := a.load(config, nil)
	if err != nil {
		return err
	}
	n, err := node.New(loaded.Config, node.Options{})
	if err == nil {
		err = n.Admit(cmd.Context())
	}
	switch {
	case err == nil, errors.Is(err, fault.Exists): // the service has the data directory, and retries by itself
		return nil
	case errors.Is(err, fault.Unavailable):
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: %v; the node keeps trying\n", err)
		return nil
	case !errors.Is(err, fault.Invalid) || errors.Is(err, fault.ErrVersion):
		return runError(loaded.Config, err)
	case made:
		if err := j.Discard(); err != nil {
			return cli.Fail("remove the files of the refused node", err)
		}
	}
	return &cli.Error{Cause: err, List: []string{"the cluster is unchanged, and the token is still valid"}}
}
