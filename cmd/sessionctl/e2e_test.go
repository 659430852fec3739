package main

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/lab/scenario"
)

func TestReportHasEveryRun(t *testing.T) {
	path := filepath.Join(t.TempDir(), "report.xml")
	run := sessionapi.ScenarioRun{Seed: 7, Passed: 1, Failed: 1, Plays: []sessionapi.ScenarioPlay{
		{Scenario: "petname", Devices: 2, OK: true, MS: 1500},
		{Scenario: "random", Devices: 3, Fault: true, Error: "a < b", MS: 500},
	}}
	if err := (&e2eOptions{junit: path}).writeJUnit(&run, nil); err != nil {
		t.Fatal(err)
	}
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	const want = `<?xml version="1.0" encoding="UTF-8"?>
<testsuite name="sessionctl e2e" tests="2" failures="1" time="2.000">
  <testcase classname="e2e" name="petname with 2 devices" time="1.500"></testcase>
  <testcase classname="e2e" name="random with 3 devices, leader killed" time="0.500">
    <failure message="the devices are not in step">a &lt; b&#xA;seed 7</failure>
  </testcase>
</testsuite>
`
	if string(b) != want {
		t.Errorf("got %s, want %s", b, want)
	}
}

func TestReportListsWhatDidNotRun(t *testing.T) {
	dir := t.TempDir()
	report := filepath.Join(dir, "missing", "report.xml")
	args := []string{"--home", dir, "--cluster", filepath.Join(dir, "missing.json"),
		"e2e", "run", "petname", "--junit", report, "--fault-program", os.Args[0]}
	if code := run(t.Context(), args, nil, io.Discard, io.Discard); code == cli.ExitOK {
		t.Fatal("the run succeeded without a cluster")
	}
	got, err := os.ReadFile(report)
	if err != nil {
		t.Fatal(err)
	}
	const want = `<?xml version="1.0" encoding="UTF-8"?>
<testsuite name="sessionctl e2e" tests="3" failures="1" skipped="2" time="0.000">
  <testcase classname="e2e" name="petname with 2 devices, leader killed" time="0.000">
    <skipped message="the run ended before this scenario had a result"></skipped>
  </testcase>
  <testcase classname="e2e" name="petname with 3 devices, leader cut off" time="0.000">
    <skipped message="the run ended before this scenario had a result"></skipped>
  </testcase>
  <testcase classname="e2e" name="all scenarios have run" time="0.000">
    <failure message="the run did not finish">`
	if cause, ok := strings.CutPrefix(string(got), want); !ok || !strings.Contains(cause, "no cluster") {
		t.Errorf("got %s, want %s and the cause", got, want)
	}
}

func TestOptionsSelectTheRuns(t *testing.T) {
	list := []scenario.Scenario{{Name: "a"}, {Name: "b", Fixed: true}}
	for want, o := range map[string]e2eOptions{
		"a2 a3 b2":                      {devices: []int{2, 3}},
		"a2 a2kill a3 a3kill b2 b2kill": {devices: []int{2, 3}, faults: true},
		"a2kill a3cut b2kill b2cut":     {devices: []int{2, 3}, faultProgram: "x"},
		"a4kill a4cut b4kill b4cut":     {devices: []int{4}, faultProgram: "x"},
	} {
		var runs []string
		for _, r := range o.plan(list) {
			runs = append(runs, fmt.Sprintf("%s%d%s", r.Scenario, r.Devices, r.FaultKind))
		}
		if got := strings.Join(runs, " "); got != want {
			t.Errorf("got runs %q, want %q", got, want)
		}
	}
}

func TestFaultProgramAlwaysHeals(t *testing.T) {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	peer := ident.AccountIDOf(key.Public().(ed25519.PublicKey))
	cluster := ident.ClusterID{1}
	mailbox, err := account.MailboxOf(peer, cluster)
	if err != nil {
		t.Fatal(err)
	}
	for _, failing := range []string{"", "cut-leader", "heal"} {
		var calls []string
		faults := programFaults(t.Context(), cluster, func(ctx context.Context, args ...string) error {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			calls = append(calls, strings.Join(args, " "))
			if args[0] == failing {
				return errors.New("exit status 1")
			}
			return nil
		})
		ctx, timeOut := context.WithCancel(t.Context())
		repair, err := faults[sessionapi.FaultCut](ctx, peer)
		timeOut()
		if err == nil {
			err = repair(ctx)
		}
		if want := []string{fmt.Sprint("cut-leader ", int(mailbox.Slot())), "heal"}; !slices.Equal(calls, want) {
			t.Errorf("%q fails: got calls %q, want %q", failing, calls, want)
		}
		if (err != nil) != (failing != "") || errors.Is(err, errNotHealed) != (failing == "heal") {
			t.Errorf("%q fails: got error %v", failing, err)
		}
	}
}
