package node_test

import (
	"errors"
	"testing"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestOperatorsChangesWaitForAnElection(t *testing.T) {
	testenv.Slow(t)
	swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: 3, Swarms: 1}, func(t *testing.T, w *swarmtest.World) {
		// At least one of the three leads the directory when it crashes.
		for i := range 3 {
			w.Crash(t, i)
			if _, err := w.Invite(t.Context(), "friend"); err != nil {
				t.Errorf("invite just after node %d crashed: %v", i, err)
			}
			w.Restart(t, i)
		}
		w.Crash(t, 1)
		w.Crash(t, 2)
		if _, err := w.Invite(t.Context(), "friend"); !errors.Is(err, fault.Unavailable) {
			t.Errorf("invite without a majority: got %v, want Unavailable", err)
		}
	})
}
