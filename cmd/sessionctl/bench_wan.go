package main

import (
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/cmd/internal/app/view"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/wan"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/scratch"
)

// wanTimeout bounds one scenario of "bench wan" or "bench overload".
const wanTimeout = 30 * time.Minute

func (a *app) benchWANCommand() *cobra.Command {
	names := scenarioNames(wan.Scenarios)
	var only []string
	var cfg wan.Config
	var percent float64
	c := &cobra.Command{
		Use:   "wan [--delay D] [--mbit RATE] [--loss PERCENT] [--only NAME,NAME]",
		Short: "Waiting times on a network with delay, counted in link delays",
		Long: `wan runs 5 nodes and their clients on a network in memory whose links all have the same
delay. It prints what users wait for in one-way link delays, beside the protocol's floor and
the target. The scenarios run in real time, which takes some minutes, so the figures include
processor time.

Scenarios: ` + strings.Join(names, ", ") + ".",
		Example: `  sessionctl bench wan
  sessionctl bench wan --delay 150ms --only commands,link
  sessionctl bench wan --mbit 5 --loss 2 --json`,
		Args: exactly(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			switch {
			case cfg.Mbit != 0 && !(cfg.Mbit >= 0.01 && cfg.Mbit <= 10_000):
				return cli.Usage("--mbit %g: want 0.01 to 10000, or 0 for no limit", cfg.Mbit)
			case !(percent >= 0 && percent <= 50):
				return cli.Usage("--loss %g: want 0 to 50", percent)
			}
			cfg.Loss = percent / 100
			return a.benchScenarios(cmd, "bench.wan", wan.Scenarios, cfg, only)
		},
	}
	c.Flags().DurationVar(&cfg.Delay, "delay", 40*time.Millisecond, "delay every link by `D`, one way")
	c.Flags().Float64Var(&cfg.Mbit, "mbit", 0, "limit each client's line to `RATE` Mbit/s")
	c.Flags().Float64Var(&percent, "loss", 0, "lose `PERCENT` of the segments on clients' lines")
	c.Flags().StringSliceVar(&only, "only", nil, "run only the scenario `NAME`; comma-separated")
	choices(c, "only", names...)
	return c
}

func scenarioNames(all []wan.Scenario) (names []string) {
	for _, s := range all {
		names = append(names, s.Name)
	}
	return names
}

func (a *app) benchScenarios(cmd *cobra.Command, kind string, all []wan.Scenario, cfg wan.Config, only []string) error {
	names := scenarioNames(all)
	for _, name := range only {
		if !slices.Contains(names, name) {
			return cli.Usage("--only %s: want some of %s", render.Printable(name), strings.Join(names, ", "))
		}
	}
	switch {
	case cfg.Delay < time.Millisecond || cfg.Delay > time.Second:
		return cli.Usage("--delay %s: want 1ms to 1s", cfg.Delay)
	case a.Cluster != "":
		return cli.Usage("bench %s starts its own cluster: omit --cluster", cmd.Name())
	}
	tmp, err := scratch.Make("bench")
	if err != nil {
		return cli.Fail("bench", err)
	}
	defer tmp.Remove()
	cfg.Dir, cfg.Logger = tmp.Path, a.Logger
	doc := sessionapi.BenchWAN{Delay: sessionapi.Milliseconds(cfg.Delay), Mbit: cfg.Mbit, Loss: 100 * cfg.Loss,
		Users: cfg.Users, NodeMbit: cfg.NodeMbit}
	for _, s := range all {
		if len(only) > 0 && !slices.Contains(only, s.Name) {
			continue
		}
		ctx, cancel := a.Deadline(cmd.Context(), wanTimeout)
		stop := a.Waiting("measuring " + s.Name)
		rows, err := s.Run(ctx, cfg)
		stop()
		cancel()
		if err != nil {
			return cli.Fail(kind+" "+s.Name, err)
		}
		doc.Rows = append(doc.Rows, rows...)
	}
	return a.Answer(kind, doc, func(w io.Writer, _ render.Style) { view.WriteWAN(w, doc) })
}
