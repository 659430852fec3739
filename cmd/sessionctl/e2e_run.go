package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/cmd/internal/app/view"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/lab/scenario"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/scratch"
)

// e2eCluster is a cluster on which scenarios run.
type e2eCluster struct {
	file   *directory.ClusterFile
	label  string
	faults map[string]scenario.Disturb // by kind
}

func (a *app) e2eRun(cmd *cobra.Command, o e2eOptions) error {
	doc := &sessionapi.ScenarioRun{Seed: o.seed, Plays: []sessionapi.ScenarioPlay{}}
	err := a.playChosen(cmd, doc, o)
	if err != nil && doc.Failed == 0 {
		_ = o.writeJUnit(doc, err) // err says more
	}
	return err
}

// playChosen plans the runs in doc, and makes them.
func (a *app) playChosen(cmd *cobra.Command, doc *sessionapi.ScenarioRun, o e2eOptions) error {
	list, err := chosen(o.names)
	if err != nil {
		return err
	}
	if err := o.check(a.Cluster); err != nil {
		return err
	}
	doc.NotRun = o.plan(list)
	if err := o.writeJUnit(doc, nil); err != nil {
		return err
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
		on := e2eCluster{file: cf, label: "cluster " + cf.Name}
		if o.faultProgram != "" {
			on.faults = programFaults(ctx, cf.ID, runFaultProgram(o.faultProgram))
		}
		return a.playAll(ctx, doc, o, on, tmp.Path)
	}
	c, err := a.embedded(ctx, node.EmbeddedConfig{Name: "e2e", Dir: filepath.Join(tmp.Path, "cluster")})
	if err != nil {
		return err
	}
	on := e2eCluster{file: c.ClusterFile(), label: embeddedLabel,
		faults: map[string]scenario.Disturb{sessionapi.FaultKill: scenario.KillLeader(c)}}
	err = a.playAll(ctx, doc, o, on, tmp.Path)
	return errors.Join(err, c.Close())
}

// check validates the options for the given value of --cluster.
func (o *e2eOptions) check(cluster string) error {
	for _, n := range o.devices {
		if n < 2 || n > 8 {
			return cli.Usage("--devices %d: want 2 to 8", n)
		}
	}
	if o.faults && cluster != "" {
		return cli.Usage("--faults kills nodes, so it needs the embedded cluster; for another one, use --fault-program")
	}
	if o.faultProgram == "" {
		return nil
	}
	if cluster == "" {
		return cli.Usage("--fault-program needs --cluster; for the embedded cluster, use --faults")
	}
	if _, err := exec.LookPath(o.faultProgram); err != nil {
		return cli.Usage("--fault-program: %v", err)
	}
	return nil
}

// plan returns the runs that the options select.
func (o *e2eOptions) plan(list []scenario.Scenario) []sessionapi.ScenarioPlan {
	var runs []sessionapi.ScenarioPlan
	for _, s := range list {
		add := func(devices int, fault string) {
			runs = append(runs, sessionapi.ScenarioPlan{Scenario: s.Name, Devices: devices, FaultKind: fault})
		}
		devices := o.devices
		if s.Fixed {
			devices = devices[:1]
		}
		if o.faultProgram != "" {
			// Repairs take seconds, so not every combination runs. A scenario meets each fault and each number once.
			kinds := []string{sessionapi.FaultKill, sessionapi.FaultCut}
			for i := range max(len(devices), len(kinds)) {
				add(devices[i%len(devices)], kinds[i%len(kinds)])
			}
			continue
		}
		for _, n := range devices {
			add(n, "")
			if o.faults {
				add(n, sessionapi.FaultKill)
			}
		}
	}
	return runs
}

// playAll makes the runs in doc.NotRun, moves them to doc.Plays, and prints the results.
func (a *app) playAll(ctx context.Context, doc *sessionapi.ScenarioRun, o e2eOptions, on e2eCluster, dir string) error {
	var times []time.Duration
	runs := doc.NotRun
	for i, next := range runs {
		what := fmt.Sprintf("%d of %d: %s", i+1, len(runs), caseName(next.Scenario, next.Devices, next.FaultKind != "", next.FaultKind))
		s, _ := scenario.Find(next.Scenario) // the plan has only known names
		stop := a.Waiting(what)
		r := scenario.Play(ctx, s, scenario.Config{
			Cluster: on.file, Dir: dir, Devices: next.Devices, Seed: o.seed, Pause: e2ePause,
			Disturb: on.faults[next.FaultKind], Logger: a.Logger,
		})
		stop()
		if ctx.Err() != nil { // cancelled, not failed
			break
		}
		if r.Err != nil {
			doc.Failed++
			a.Warn("%s: %v", what, r.Err)
		} else {
			doc.Passed++
			a.Say("%s, %s", what, r.Took.Round(100*time.Millisecond))
		}
		if !r.Disturbed {
			times = append(times, r.Times...)
		}
		doc.Plays = append(doc.Plays, playOf(next, r))
		doc.NotRun = runs[i+1:]
		if err := o.writeJUnit(doc, nil); err != nil {
			return err
		}
		if errors.Is(r.Err, errNotHealed) { // further faults would add to this one
			break
		}
	}
	slices.Sort(times)
	all := scenario.Result{Times: times}
	doc.Cluster = on.label
	doc.Changes = len(times)
	doc.P50 = sessionapi.Milliseconds(all.Percentile(0.5))
	doc.P95 = sessionapi.Milliseconds(all.Percentile(0.95))
	return a.reportPlays(ctx, *doc)
}

func playOf(planned sessionapi.ScenarioPlan, r scenario.Result) sessionapi.ScenarioPlay {
	p := sessionapi.ScenarioPlay{
		Scenario: r.Name, Devices: planned.Devices, Fault: r.Disturbed, OK: r.Err == nil, Note: r.Note,
		MS: sessionapi.Milliseconds(r.Took), Changes: len(r.Times),
		P50: sessionapi.Milliseconds(r.Percentile(0.5)), P95: sessionapi.Milliseconds(r.Percentile(0.95)),
	}
	if r.Disturbed {
		p.FaultKind = planned.FaultKind
	}
	if r.Err != nil {
		p.Error = r.Err.Error()
	}
	return p
}

func (a *app) reportPlays(ctx context.Context, doc sessionapi.ScenarioRun) error {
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
			Try: []string{fmt.Sprintf("sessionctl e2e run %s --seed %d -v", firstFailed(doc), doc.Seed)}}
	}
	return nil
}

func firstFailed(doc sessionapi.ScenarioRun) string {
	for _, p := range doc.Plays {
		if !p.OK {
			return fmt.Sprintf("%s --devices %d", p.Scenario, p.Devices)
		}
	}
	return ""
}
