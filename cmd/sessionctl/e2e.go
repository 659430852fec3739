package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/cmd/internal/app/view"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/junit"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/lab/scenario"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/scratch"
)

// e2eTimeout bounds a whole run.
const e2eTimeout = time.Hour

// e2ePause separates changes. Changes within 300 ms of each other are batched, which would distort the times.
const e2ePause = 400 * time.Millisecond

type e2eOptions struct {
	names   []string
	devices []int
	junit   string
	seed    uint64
	faults  bool
	quick   bool
}

// quickScenarios are those of --quick: linking, direct messages and a group, each on several devices.
var quickScenarios = []string{"link-by-code", "message", "read", "group-own-devices"}

func (a *app) e2eCommand() *cobra.Command {
	c := &cobra.Command{
		Use:     "e2e",
		Short:   "Run scenarios that check that several devices stay in sync",
		GroupID: "test",
		Example: `  sessionctl e2e list
  sessionctl e2e run
  sessionctl e2e run petname restore-alone --devices 3`,
	}
	c.AddCommand(&cobra.Command{
		Use:     "list",
		Short:   "List the scenarios",
		Example: "  sessionctl e2e list --json",
		Args:    exactly(),
		RunE:    func(*cobra.Command, []string) error { return a.e2eList() },
	})
	var o e2eOptions
	run := &cobra.Command{
		Use:   "run [NAME...] [--quick] [--devices N,N] [--faults] [--junit FILE] [--seed N]",
		Short: "Run scenarios on an embedded cluster of 5 nodes, or on --cluster",
		Long: `run runs the named scenarios, or all of them, with real clients through the onion network,
once for each number of devices. P50 and P95 are convergence times: from a change being on
one device's disk to the event on the others. All scenarios take minutes; --quick checks
messages, two devices and a group in seconds.

With --faults, which needs an embedded cluster, each scenario runs again while the node
that leads the account's mailbox is killed and leadership moves. The exit code is 7 if a
scenario fails.`,
		Example: `  sessionctl e2e run --quick
  sessionctl e2e run --devices 2 --faults
  sessionctl e2e run random --seed 42 --json
  sessionctl e2e run --cluster cluster.json --junit report.xml`,
		ValidArgsFunction: func(*cobra.Command, []string, string) (names []string,
			_ cobra.ShellCompDirective) {
			for _, s := range scenario.All() {
				names = append(names, s.Name+"\t"+s.About)
			}
			return names, cobra.ShellCompDirectiveNoFileComp
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			o.names = args
			if o.quick && len(args) > 0 {
				return cli.Usage("--quick chooses the scenarios: name none, or leave it out")
			}
			if o.quick {
				o.names = quickScenarios
			}
			if o.quick && !cmd.Flags().Changed("devices") {
				o.devices = []int{2}
			}
			if !cmd.Flags().Changed("seed") {
				o.seed = uint64(rand.Uint32())
			}
			return a.e2eRun(cmd, o)
		},
	}
	f := run.Flags()
	f.IntSliceVar(&o.devices, "devices", []int{2, 3}, "numbers of devices: `N,N`")
	f.BoolVar(&o.quick, "quick", false, "run only a first check, with two devices")
	f.StringVar(&o.junit, "junit", "", "also write the results to `FILE`, for build servers")
	f.Uint64Var(&o.seed, "seed", 0,
		"seed `N` for the random scenarios; by default a new one, which is printed")
	f.BoolVar(&o.faults, "faults", false, "run again while a node is killed and leadership moves")
	c.AddCommand(run)
	return c
}

func (a *app) e2eList() error {
	doc := sessionapi.Scenarios{Scenarios: []sessionapi.Scenario{}}
	for _, s := range scenario.All() {
		doc.Scenarios = append(doc.Scenarios, sessionapi.Scenario{Name: s.Name, About: s.About})
	}
	return a.Answer("e2e.list", doc, func(w io.Writer, _ render.Style) {
		t := render.NewTable("SCENARIO", "WHAT HAPPENS")
		for _, s := range doc.Scenarios {
			t.Row(s.Name, s.About)
		}
		t.Write(w)
	})
}

// chosen returns the scenarios of the given names, or all.
func chosen(names []string) ([]scenario.Scenario, error) {
	if len(names) == 0 {
		return scenario.All(), nil
	}
	var out []scenario.Scenario
	for _, name := range names {
		s, ok := scenario.Find(name)
		if !ok {
			var all []string
			for _, s := range scenario.All() {
				all = append(all, s.Name)
			}
			e := cli.Usage("no scenario is called %q", name)
			e.Typed, e.Meant = name, cli.Words(refs.Nearest(name, all)...)
			e.Try = []string{"sessionctl e2e list"}
			return nil, e
		}
		out = append(out, s)
	}
	return out, nil
}

func (a *app) e2eRun(cmd *cobra.Command, o e2eOptions) error {
	list, err := chosen(o.names)
	if err != nil {
		return err
	}
	for _, n := range o.devices {
		if n < 2 || n > 8 {
			return cli.Usage("--devices %d: want 2 to 8", n)
		}
	}
	if o.faults && a.Cluster != "" {
		return cli.Usage("--faults kills nodes, so it needs the embedded cluster")
	}
	ctx, cancel := a.Deadline(cmd.Context(), e2eTimeout)
	defer cancel()
	tmp, err := scratch.Make("e2e")
	if err != nil {
		return cli.Fail("e2e", err)
	}
	defer tmp.Remove()
	if a.Cluster != "" {
		cf, err := a.DirectClusterFile(ctx)
		if err != nil {
			return err
		}
		return a.playAll(ctx, list, o, cf, "cluster "+cf.Name, tmp.Path, nil)
	}
	c, err := a.embedded(ctx, node.EmbeddedConfig{Name: "e2e", Dir: filepath.Join(tmp.Path, "cluster")})
	if err != nil {
		return err
	}
	err = a.playAll(ctx, list, o, c.ClusterFile(), embeddedLabel, tmp.Path, scenario.KillLeader(c))
	return errors.Join(err, c.Close())
}

// playAll runs the scenarios and prints the results.
func (a *app) playAll(ctx context.Context, list []scenario.Scenario, o e2eOptions, cf *directory.ClusterFile,
	where, dir string, kill scenario.Disturb) error {
	doc := sessionapi.ScenarioRun{Cluster: where, Seed: o.seed, Plays: []sessionapi.ScenarioPlay{}}
	var times []time.Duration
	runs := o.runs(list, kill)
	for i, next := range runs {
		what := fmt.Sprintf("%d of %d: %s with %d devices", i+1, len(runs), next.Name, next.devices)
		stop := a.Waiting(what)
		r := scenario.Play(ctx, next.Scenario, scenario.Config{
			Cluster: cf, Dir: dir, Devices: next.devices, Seed: o.seed, Pause: e2ePause, Disturb: next.disturb,
			Logger: a.Logger,
		})
		stop()
		if ctx.Err() != nil { // cancelled, not failed
			break
		}
		p := sessionapi.ScenarioPlay{
			Scenario: r.Name, Devices: next.devices, Fault: r.Disturbed, OK: r.Err == nil, Note: r.Note,
			MS: sessionapi.Milliseconds(r.Took), Changes: len(r.Times),
			P50: sessionapi.Milliseconds(r.Percentile(0.5)), P95: sessionapi.Milliseconds(r.Percentile(0.95)),
		}
		if r.Err != nil {
			p.Error = r.Err.Error()
			doc.Failed++
			a.Warn("%s: %v", what, r.Err)
		} else {
			doc.Passed++
			a.Say("%s, %s", what, r.Took.Round(100*time.Millisecond))
		}
		if !r.Disturbed {
			times = append(times, r.Times...)
		}
		doc.Plays = append(doc.Plays, p)
	}
	slices.Sort(times)
	all := scenario.Result{Times: times}
	doc.Changes = len(times)
	doc.P50 = sessionapi.Milliseconds(all.Percentile(0.5))
	doc.P95 = sessionapi.Milliseconds(all.Percentile(0.95))
	if o.junit != "" {
		if err := junit.Write(o.junit, doc); err != nil {
			return cli.Fail("write "+o.junit, err)
		}
	}
	if err := a.Answer("e2e.run", doc,
		func(w io.Writer, st render.Style) { view.WritePlays(w, st, doc) }); err != nil {
		return err
	}
	switch {
	case ctx.Err() != nil:
		return cli.Fail("e2e run", ctx.Err())
	case doc.Failed > 0:
		return &cli.Error{What: fmt.Sprintf("%d of %d runs failed", doc.Failed, doc.Failed+doc.Passed),
			Code: "E2E-100", Exit: cli.ExitPartly,
			Try: []string{fmt.Sprintf("sessionctl e2e run %s --seed %d -v", firstFailed(doc), o.seed)}}
	}
	return nil
}

// e2eRun is one run of a scenario.
type e2eRun struct {
	scenario.Scenario
	devices int
	disturb scenario.Disturb // nil: no fault
}

// runs returns the runs that the options select. With --faults, each is repeated with a node killed.
func (o *e2eOptions) runs(list []scenario.Scenario, kill scenario.Disturb) (out []e2eRun) {
	for _, s := range list {
		devices := o.devices
		if s.Fixed {
			devices = devices[:1]
		}
		for _, n := range devices {
			out = append(out, e2eRun{s, n, nil})
			if o.faults {
				out = append(out, e2eRun{s, n, kill})
			}
		}
	}
	return out
}

func firstFailed(doc sessionapi.ScenarioRun) string {
	for _, p := range doc.Plays {
		if !p.OK {
			return fmt.Sprintf("%s --devices %d", p.Scenario, p.Devices)
		}
	}
	return ""
}
