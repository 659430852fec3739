package main

import (
	"io"
	"math/rand/v2"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/lab/scenario"
)

// e2eTimeout bounds a whole run. Each scenario has its own limit, and a busy machine needs hours for all with faults.
const e2eTimeout = 24 * time.Hour

// e2ePause separates changes. Changes within 300 ms of each other are batched, which would distort the times.
const e2ePause = 400 * time.Millisecond

type e2eOptions struct {
	names   []string
	devices []int
	junit   string
	seed    uint64
	faults  bool
	quick   bool

	faultProgram string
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
		Use:   "run [NAME...] [--quick] [--devices N,N] [--faults | --fault-program FILE] [--junit FILE] [--seed N]",
		Short: "Run scenarios on an embedded cluster of 5 nodes, or on --cluster",
		Long: `run runs the named scenarios, or all of them, with real clients through the onion network,
once for each number of devices. P50 and P95 are convergence times: from a change being on
one device's disk to the event on the others. All scenarios take minutes; --quick checks
messages, two devices and a group in seconds.

With --faults, which needs an embedded cluster, each scenario runs again while the node
that leads the account's mailbox is killed and leadership moves.

On another cluster, --fault-program names a program that injects the faults. In the middle
of each run it is called as "FILE kill-leader SLOT" or "FILE cut-leader SLOT", in turn, where
SLOT is the mailbox's hash slot. It is then called as "FILE heal", and must return once the
cluster is well. After an interrupt, heal the cluster yourself.

The exit code is 7 if a scenario fails. The JUnit file lists what did not run as skipped.`,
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
	f.StringVar(&o.faultProgram, "fault-program", "", "have the program `FILE` kill and cut the leaders of --cluster")
	run.MarkFlagsMutuallyExclusive("faults", "fault-program")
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
