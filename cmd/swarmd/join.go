package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/node"
)

func (a *app) joinCommand() *cobra.Command {
	var j node.Joining
	var prepare bool
	var owner, file string
	c := &cobra.Command{
		Use:   "join TOKEN",
		Short: "Join an existing cluster as a new node, and run it",
		Long: `Fetches the cluster file, writes keys and configuration to a directory, and runs the node.
Get the token from "swarmd join-token create" on the operator's machine. If the directory
already holds a node, the command runs it. In a service manager, use "swarmd run --config
DIR/swarmd.yaml".`,
		Example: `  swarmd join starling:join/AQAA...
  swarmd join starling:join/AQAA... --out /var/lib/swarmd --host node-6.example.net --prepare`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			var err error
			if j.Token, err = node.ParseJoinToken(args[0]); err != nil {
				return cli.Fail("", err, "swarmd join-token create   # on the operator's machine")
			}
			uid, gid, err := parseOwner(owner)
			if err != nil {
				return err
			}
			if file != "" {
				if j.File, err = node.ReadClusterFile(file); err != nil {
					return cli.Fail("read the cluster file", err)
				}
			}
			config, made, err := node.Join(cmd.Context(), j)
			if err != nil {
				return cli.Fail("", err, "swarmd join-token create   # on the operator's machine")
			}
			if owner != "" {
				if err := chownTree(j.Out, uid, gid); err != nil {
					return cli.Fail("change the owner of the files to "+owner, err)
				}
			}
			if made {
				fmt.Fprintf(cmd.OutOrStdout(), "made %s\n", config)
			}
			if prepare {
				fmt.Fprintf(cmd.ErrOrStderr(), "next: %s run --config %s\n", cli.Typed("swarmd"), config)
				return nil
			}
			run := a.runCommand()
			run.SetContext(cmd.Context())
			run.SetErr(cmd.ErrOrStderr())
			if err := run.Flags().Set("config", config); err != nil {
				return err
			}
			return run.RunE(run, nil)
		},
	}
	f := c.Flags()
	f.StringVar(&j.Out, "out", "swarmd-node", "`DIR`ectory for the node's keys, configuration and data")
	f.StringVar(&j.Name, "name", "", "name of the node in logs and status (default: the directory's name)")
	f.StringVar(&j.Host, "host", "", "host name or address at which others reach this machine (default: "+
		"detected)")
	f.StringVar(&j.Zone, "zone", "", "failure zone; the replicas of a swarm are spread over zones")
	f.IntVar(&j.Port, "port", 0, "first of four ports (default 7700, or free ones on loopback)")
	f.StringSliceVar(&j.Clients, "client", nil,
		"addresses for clients, host:port (default: --host with the first port)")
	f.StringVar(&file, "cluster-file", "", "read the cluster `FILE` instead of fetching it")
	f.StringVar(&owner, "owner", "", "make this `UID:GID` the owner of the files")
	f.BoolVar(&prepare, "prepare", false, "write the files but do not run the node")
	return c
}
