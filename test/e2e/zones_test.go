package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

var zones = []string{"north", "north", "north", "north", "south", "south", "west"}

// lastSays waits until the status of the last node passes a test.
func (p *procs) lastSays(t *testing.T, what string, ok func(node.Status) bool) {
	t.Helper()
	waitFor(t, what, func() error {
		var s node.Status
		out := mustRun(t, p.dir, nil, p.swarmd, "status", "--json", "--config", p.config(p.size-1))
		if err := json.Unmarshal([]byte(out), &s); err != nil || !ok(s) {
			return fmt.Errorf("it says %v, %v, %v (%v)", s.Problems, s.Moves, s.Placement, err)
		}
		return nil
	})
}

// survivesTheNorth kills the largest zone, and expects stores and orders to succeed.
func (p *procs) survivesTheNorth(t *testing.T, awaitStores func()) {
	p.lastSays(t, "a safe placement", func(s node.Status) bool {
		return len(s.Problems)+len(s.Moves)+len(s.Placement.CannotLose) == 0
	})
	awaitStores()
	for i := range 4 {
		p.Crash(t, i)
	}
	p.lastSays(t, "leaders", func(s node.Status) bool {
		return !slices.ContainsFunc(s.Swarms, func(w node.SwarmStatus) bool { return w.Leader == "" })
	})
	awaitStores()
	p.operate(t, 3, "limit", "set", "user-invites=7")
	p.lastSays(t, "a new directory", func(s node.Status) bool { return s.Limits["user-invites"] == 7 })
	for i := range 4 { // the ledger compares all replicas
		p.Restart(t, i)
	}
}

func TestClusterFoundedInZonesSurvivesTheLargest(t *testing.T) {
	testenv.Long(t)
	p := &procs{size: len(zones), flags: []string{"--zones", strings.Join(zones, ",")}}
	p.Start(t)
	p.underLoad(t, func(awaitStores func()) { p.survivesTheNorth(t, awaitStores) })
}

func TestClusterSurvivesTheLargestZoneOnceItIsConfirmed(t *testing.T) {
	testenv.Long(t)
	p := &procs{size: len(zones)}
	p.prepare = func() {
		for i, zone := range zones {
			config, err := os.ReadFile(p.config(i))
			if err := errors.Join(err, os.WriteFile(p.config(i), fmt.Appendf(config, "\nzone: %s\n", zone), 0o600)); err != nil {
				t.Fatal(err)
			}
		}
	}
	p.Start(t)
	p.underLoad(t, func(awaitStores func()) {
		awaitStores()
		var try []string
		p.lastSays(t, "a warning", func(s node.Status) bool {
			for _, problem := range s.Problems {
				if strings.Contains(problem.What, "cannot lose zone north") {
					try = strings.Fields(problem.Try)[1:]
				}
			}
			return try != nil
		})
		if out, err := exec.Command(p.swarmd, try...).CombinedOutput(); err == nil || !strings.Contains(string(out), "zone west") {
			t.Fatalf("got %s, want the zones shown and a question", out)
		}
		mustRun(t, p.dir, nil, p.swarmd, append(try, "--yes")...)
		p.survivesTheNorth(t, awaitStores)
	})
}
