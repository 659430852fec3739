package main

import (
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cmd/sessionctl/internal/wan"
	"github.com/starling-swarm/starling/internal/cli"
)

func (a *app) benchOverloadCommand() *cobra.Command {
	names := scenarioNames(wan.Overloads)
	var only []string
	var cfg wan.Config
	c := &cobra.Command{
		Use:   "overload [--users N] [--mbit RATE] [--delay D] [--queue D] [--only NAME,NAME]",
		Short: "Delivery and recovery when the nodes' lines are full",
		Long: `overload runs 5 nodes with slow lines and many users on a network in memory. It measures
their capacity, and then exceeds it with a burst, with lasting load, with a restart of all
nodes, and with videos. The scenarios run in real time, about four minutes each.

Scenarios: ` + strings.Join(names, ", ") + ".",
		Example: `  sessionctl bench overload
  sessionctl bench overload --users 30 --mbit 1 --only burst`,
		Args: exactly(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			switch {
			case cfg.Users < 10 || cfg.Users > 250:
				return cli.Usage("--users %d: want 10 to 250", cfg.Users)
			case !(cfg.NodeMbit >= 0.25 && cfg.NodeMbit <= 100):
				return cli.Usage("--mbit %g: want 0.25 to 100", cfg.NodeMbit)
			case cfg.NodeQueue < 0:
				return cli.Usage("--queue %s: want a positive time, or 0 for no limit", cfg.NodeQueue)
			}
			return a.benchScenarios(cmd, "bench.overload", wan.Overloads, cfg, only)
		},
	}
	c.Flags().IntVar(&cfg.Users, "users", 100, "run `N` users with a daemon each")
	c.Flags().Float64Var(&cfg.NodeMbit, "mbit", 2, "limit each node's line to `RATE` Mbit/s")
	c.Flags().DurationVar(&cfg.Delay, "delay", 40*time.Millisecond, "delay every link by `D`, one way")
	c.Flags().DurationVar(&cfg.NodeQueue, "queue", 150*time.Millisecond, "let each node's line buffer packets for `D`")
	c.Flags().StringSliceVar(&only, "only", nil, "run only the scenario `NAME`; comma-separated")
	choices(c, "only", names...)
	return c
}
