package main

import (
	"context"
	"fmt"
	"net"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/node"
)

// healthTimeout is short: a supervisor asks often, and a node that takes longer is not healthy.
const healthTimeout = 3 * time.Second

func (a *app) healthCommand() *cobra.Command {
	var file, ops string
	var live, ready bool
	cmd := &cobra.Command{
		Use:   "health --live|--ready",
		Short: "Check whether a node is alive or ready; exit 0 or 1",
		Long: `Queries a node's ops listener. --live does not depend on other nodes, so a service manager
can restart a node that fails it. --ready checks that the node can serve clients, and prints
the reason if it cannot. Containers use this command as their health check.`,
		Example: "  swarmd health --ready --config ./home/node-1/swarmd.yaml",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			addr, err := a.opsAddr(file, ops)
			if err != nil {
				return err
			}
			ctx, cancel := context.WithTimeout(cmd.Context(), healthTimeout)
			defer cancel()
			ask, what := node.DialOps(addr).Ready, "ready"
			if live {
				ask, what = node.DialOps(addr).Live, "live"
			}
			answer, err := ask(ctx)
			if err != nil {
				fmt.Fprint(cmd.ErrOrStderr(), answer)
				return &cli.Error{What: "node at " + addr + " is not " + what, Cause: err, Code: "NET-103",
					Exit: cli.ExitFailed,
					Try:  []string{"swarmd status --ops " + addr}}
			}
			if a.json {
				return cli.WriteJSON(cmd.OutOrStdout(), "health", map[string]any{what: true})
			}
			fmt.Fprintln(cmd.OutOrStdout(), what)
			return nil
		},
	}
	configFlag(cmd, &file)
	f := cmd.Flags()
	f.StringVar(&ops, "ops", "", "ops listener `ADDR`, instead of the configuration's")
	f.BoolVar(&live, "live", false, "check that the process is alive")
	f.BoolVar(&ready, "ready", false, "check that the node can serve clients")
	cmd.MarkFlagsOneRequired("live", "ready")
	cmd.MarkFlagsMutuallyExclusive("live", "ready")
	return cmd
}

// opsAddr returns where to ask for health: an address that is dialled, so a wildcard becomes loopback.
func (a *app) opsAddr(file, ops string) (string, error) {
	if ops != "" {
		return ops, nil
	}
	loaded, err := a.load(file, nil)
	if err != nil {
		return "", err
	}
	host, port, err := net.SplitHostPort(loaded.Config.Listen.Ops)
	if err != nil {
		return "", cli.Usage("the configuration has no ops listener; pass --ops")
	}
	if ip := net.ParseIP(host); host == "" || ip != nil && ip.IsUnspecified() {
		host = "127.0.0.1"
	}
	return net.JoinHostPort(host, port), nil
}
