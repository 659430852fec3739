package main

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
)

// An exitStatus is the error of a program that has failed.
type exitStatus int

func (e exitStatus) Error() string { return "exit status" }
func (e exitStatus) ExitCode() int { return int(e) }

func TestFaultProgramFindsTheLeaderOfASlot(t *testing.T) {
	m := newCluster(t)
	m.want("kill-leader 99", 0, "killed node-2")
	m.want("cut-leader 100", 0, "cut node-4")
	m.wantBroken("node-2", "node-4")
}

func TestScenariosWithoutFaultsKeepThoseOfTheUser(t *testing.T) {
	m := newCluster(t)
	m.e2e = func() error { return nil }
	m.want("slow 2 20ms", 0)
	t.Chdir(t.TempDir())
	m.want("test petname --devices 2,4 --junit r.xml --seed 7", 0, "node-2 is still slowed")
	m.wantCall("--cluster "+m.clusterFile()+" e2e run petname --devices 2 --devices 4 --junit r.xml --seed 7", true)
	m.wantCall("--fault-program", false)
	m.wantBroken("node-2")
}

func TestRunThatCannotStartLeavesAFailure(t *testing.T) {
	report := filepath.Join(t.TempDir(), "missing", "report.xml")
	newMachine(t).want("test --junit "+report, exitFailed)
	if text, err := os.ReadFile(report); err != nil || !strings.Contains(string(text), `failures="1"`) {
		t.Errorf("got the report %s, %v, want a failure", text, err)
	}
}

func TestScenariosWithFaultsStartAndEndHealed(t *testing.T) {
	m := newCluster(t)
	for outcome, exit := range map[error]int{
		nil:              0,
		exitStatus(7):    exitFailed,
		exitStatus(2):    exitUsage,
		context.Canceled: exitInterrupted,
	} {
		m.want("stop 1", 0)
		ctx, interrupt := context.WithCancel(t.Context())
		m.e2e = func() error {
			m.wantBroken()
			m.boxes["node-2"].exit(exitKilled)
			m.boxes["node-4"].fault.Cut = true
			if outcome == context.Canceled {
				interrupt()
			}
			return outcome
		}
		m.stdout, m.stderr = io.Discard, io.Discard
		if got := m.run(ctx, []string{"test", "--quick", "--faults"}); got != exit {
			t.Errorf("after %v: got exit code %d, want %d", outcome, got, exit)
		}
		interrupt()
		m.wantCall("e2e run --quick --fault-program ", true)
		m.wantBroken()
	}
}

func TestHealingOutlastsASecondInterrupt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newCluster(t)
		m.e2e = func() error {
			m.boxes["node-2"].exit(exitKilled)
			return nil
		}
		interrupted := false
		m.execute = func(ctx context.Context, c command) (string, error) {
			if slices.Contains(c.args, "start") && !interrupted {
				interrupted = true
				return "", errors.New("signal: interrupt")
			}
			return m.answer(ctx, c)
		}
		m.want("test --faults", 0, "started node-2")
		m.wantBroken()
	})
}

func TestScenariosFailIfTheClusterStaysUnwell(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newCluster(t)
		m.e2e = func() error {
			m.unwell = "node-2"
			return nil
		}
		m.want("test --faults", exitFailed, "the disk is full", "the cluster is not healed")
	})
}
