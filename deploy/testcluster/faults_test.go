package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestNodesAreNamedAsPeopleTypeThem(t *testing.T) {
	m := newCluster(t)
	for _, name := range []string{"6", "node-0", "node", "init", "3x"} {
		m.want("stop 1 "+name, exitUsage, fmt.Sprintf("no node is called %q", name), "node-1, node-2, node-3, node-4, node-5")
		m.wantBroken()
	}
	if got, want := m.want("stop 1 node-2 Node3 2", 0), "stopped node-1\nstopped node-2\nstopped node-3\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	m.wantBroken("node-1", "node-2", "node-3")
}

func TestCommandsNeedACluster(t *testing.T) {
	m := newMachine(t)
	for _, args := range []string{"status", "logs", "stop 1", "kill 1", "start 1", "cut 1", "slow 1 1s", "heal", "add", "test",
		"exec 1 status", "partition 1 2"} {
		m.want(args, exitFailed, "has no nodes", "testcluster up")
	}
}

func TestStatusShowsFaultsAndAsksAHealthyNode(t *testing.T) {
	m := newCluster(t)
	m.want("kill 1", 0, "killed node-1")
	m.want("cut 2", 0, "cut node-2 off")
	m.want("slow 3 200ms", 0, "slowed node-3", "200ms")
	m.want("stop 5", 0)
	m.want("status", 0, "17710/  killed\n", "17711/  cut off\n", "17712/  slowed by 200ms\n", "17713/  running\n",
		"17714/  stopped\n", "the view of node-4")
	m.want("stop 4", 0)
	m.want("status", 0, "the view of node-2")
	m.want("kill 1 2 3", 0, "node-1 is already killed")
	m.want("status", exitFailed, "17712/  killed\n", "error: no node answers", "testcluster heal")
}

func TestNodeHasOneInjectedFault(t *testing.T) {
	m := newCluster(t)
	m.want("cut 2", 0)
	m.want("slow 2 50ms", 0, "node-2 is no longer cut off")
	m.want("stop 2", 0)
	m.want("cut 2", exitFailed, "cut node-2: it is stopped", "testcluster start node-2")
}

func TestStartWaitsOnlyIfNoFaultRemains(t *testing.T) {
	m := newCluster(t)
	m.want("stop 1 2", 0)
	m.want("cut 3", 0)
	m.want("start 1 3", 0, "started node-1", "node-3 is already running", "node-2 is still stopped",
		"node-3 is still cut off", "testcluster heal")
	m.wantCall("--check", false)
	m.wantBroken("node-2", "node-3")
	m.want("kill 3", 0)
	m.want("start 2 3", 0)
	m.wantCall("node-5 swarmd status --check", true)
	m.wantBroken()
}

func TestHealAndUpUndoEverything(t *testing.T) {
	m := newCluster(t)
	for _, args := range []string{"heal", "up"} {
		m.want("kill 1", 0)
		m.want("cut 2", 0)
		m.boxes["node-2"].state = "paused"
		m.want("slow 3 5ms", 0)
		delete(m.boxes["node-4"].aliases, "compose_peers")
		delete(m.boxes["node-4"].aliases, "compose_clients")
		m.boxes["node-5"].aliases["compose_peers"] = nil // connected again, without its alias
		m.want("status", 0, "paused", `disconnected from the network "peers"`)
		m.want(args, 0, "node-2 is no longer cut off", "node-3 is no longer slowed by 5ms",
			`connected node-4 to the network "clients"`, `connected node-5 to the network "peers"`)
		m.wantBroken()
		m.wantCall("--check", true)
	}
}

func TestRepairFailsIfTheClusterStaysUnwell(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newCluster(t)
		m.unwell = "node-2"
		for _, args := range []string{"heal", "start 1", "add"} {
			m.want(args, exitFailed, "node-2 reports: the disk is full")
		}
	})
}

func TestHealUndoesAFaultThatArrivesLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newCluster(t)
		late := m.boxes["node-3"]
		m.execute = func(ctx context.Context, c command) (string, error) {
			if strings.Contains(strings.Join(c.args, " "), "node-3 swarmd status --check") && late != nil {
				m.mu.Lock()
				late.exit(exitKilled)
				m.mu.Unlock()
				late = nil
			}
			return m.answer(ctx, c)
		}
		m.want("heal", 0, "started node-3")
		m.wantBroken()
	})
}

func TestClusterWithoutFaultsGetsThemFromUp(t *testing.T) {
	m := newCluster(t)
	for _, b := range m.boxes {
		delete(b.Environment, "SWARMD_TEST_FAULTS")
	}
	m.want("cut 1", exitFailed, "without test_faults", "testcluster up")
	m.want("up", 0)
	m.wantCall(" down", false)
	m.want("cut 1", 0)
}

func TestLogsAreMergedByTime(t *testing.T) {
	m := newCluster(t)
	m.want("logs", 0, "node-5 | first of node-5\nnode-1 | second of node-1\n")
	if got, want := m.want("logs 3", 0), "first of node-3\nsecond of node-3\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestLogsAreFollowedFromATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newCluster(t)
		time.Sleep(10 * time.Second)
		for _, since := range []string{"8s", "2000-01-01T01:00:02+01:00"} {
			if got, want := m.want("logs 1 2 --since "+since, 0), "node-2 | first of node-2\n"; got != want {
				t.Errorf("since %s: got %q, want %q", since, got, want)
			}
		}
		var out strings.Builder
		m.stdout, m.stderr = &out, io.Discard
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		exit := m.run(ctx, strings.Fields("logs -f --since 8s 1 2"))
		want := "node-2 | first of node-2\nnode-1 | second of node-1\nnode-2 | second of node-2\n"
		if exit != exitInterrupted || out.String() != want {
			t.Errorf("got exit code %d and %q, want %d and %q", exit, &out, exitInterrupted, want)
		}
	})
}

func TestPartitionCutsBothSidesUntilHeal(t *testing.T) {
	m := newCluster(t)
	m.want("stop 5", 0)
	m.want("partition 1,2 2,3", exitUsage, "node-2 is on both sides")
	m.want("partition 1, 3", exitUsage, `no node is called ""`)
	m.want("partition 1 5", exitFailed, "node-5 is stopped")
	m.wantBroken("node-5")

	m.want("slow 1 5ms", 0)
	m.want("partition 1,node-2 3", 0, "node-1 is no longer slowed", "cut node-1, node-2 off from node-3")
	m.wantCall("node-2 swarmd fault cut --from node-3,peer-3", true)
	m.want("status", 0, "17711/  cut off from node-3\n", "17712/  cut off from node-1, node-2\n", "the view of node-4")
	m.want("heal", 0, "node-3 is no longer cut off from node-1, node-2")
	m.wantBroken()
}

func TestStatusIsOneJSONDocument(t *testing.T) {
	m := newCluster(t)
	status := func(wantExit int) (report statusReport) {
		var out strings.Builder
		m.stdout, m.stderr = &out, io.Discard
		exit := m.run(t.Context(), []string{"status", "--json"})
		if err := json.Unmarshal([]byte(out.String()), &report); err != nil || exit != wantExit || len(report.Nodes) != defaultNodes {
			t.Fatalf("got exit code %d and %v, want %d and all nodes:\n%s", exit, err, wantExit, &out)
		}
		return report
	}
	m.want("kill 1", 0)
	m.want("partition 2 3", 0)
	got := status(0)
	if killed := got.Nodes[0]; killed.State != "killed" || killed.Answers {
		t.Errorf("got %+v, want node-1 killed", killed)
	}
	if cut := got.Nodes[1]; !cut.Answers || fmt.Sprint(cut.Fault.From) != "[node-3]" {
		t.Errorf("got %+v, want node-2 cut off from node-3", cut)
	}
	if *got.Asked != "node-4" || !strings.Contains(string(got.Cluster), `"swarms"`) {
		t.Errorf("got %s from %s, want the status of node-4", got.Cluster, *got.Asked)
	}
	m.want("stop 2 3 4 5", 0)
	if got := status(exitFailed); got.Asked != nil || string(got.Cluster) != "null" {
		t.Errorf("without a node: got %+v, want no view", got)
	}
}

func TestExecPassesOnFlagsAndExitCode(t *testing.T) {
	m := newCluster(t)
	for _, args := range []string{"exec 3 swarmd status --json", "exec node-3 -- swarmd status --json", "exec 3 status --json"} {
		m.want(args, 0)
		m.wantCall("--interactive --env SWARMD_CONFIG=/node/swarmd.yaml node-3 swarmd status --json", true)
	}
	m.want("exec --admin 3 swarmd limit set keep-days=30", 0)
	m.wantCall("--entrypoint swarmd -e SWARMD_CONFIG=/cluster/node-3/swarmd.yaml -T init limit set keep-days=30", true)
	m.failures = map[string]error{"status --check": exitStatus(6)}
	if out := m.want("exec 3 swarmd status --check", 6); out != "" {
		t.Errorf("got %q, want only the output of swarmd", out)
	}
	m.want("stop 3", 0)
	m.want("exec 3 swarmd status", exitFailed, "node-3: it is stopped", "testcluster start node-3")
}
