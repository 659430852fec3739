package stories

import (
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/cluster"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// settled waits until no replica moves, and wants node i to have some, or none.
func settled(t *testing.T, w *swarmtest.World, i int, some bool) {
	t.Helper()
	id := w.Nodes()[i].ID.String()
	for range 1200 {
		s, err := w.Status(t.Context(), 0)
		must(t, "status", err)
		has := slices.ContainsFunc(s.Swarms, func(sw node.SwarmStatus) bool {
			return sw.ID > 0 && slices.ContainsFunc(sw.Replicas,
				func(r node.ReplicaStatus) bool { return r.Node == id })
		})
		if len(s.Moves) == 0 && has == some {
			return
		}
		time.Sleep(time.Second)
	}
	s, _ := w.Status(t.Context(), 0)
	t.Fatalf("node %d: want replicas %v; moves %v, problems %v", i, some, s.Moves, s.Problems)
}

// TestNodesComeAndGoUnderAStreamOfMessages grows a cluster from 5 nodes to 7, drains one, loses one for good
// and gets it back, while two people write to each other.
func TestNodesComeAndGoUnderAStreamOfMessages(t *testing.T) {
	testenv.Long(t)
	testenv.NoRace(t)
	swarmtest.Bubble(t, node.EmbeddedConfig{Swarms: 5}, func(t *testing.T, w *swarmtest.World) {
		w.Net.Shape(slow)
		alice, bob := create(t, w, "alice"), create(t, w, "bob")
		sent := 0
		texts := numbered("message", 400)
		write := func(n int) {
			for range n {
				alice.writes(t, bob.id(), texts[sent])
				sent++
				time.Sleep(500 * time.Millisecond)
			}
		}
		write(5)
		for range 2 {
			i := w.Join(t)
			write(10)
			settled(t, w, i, true)
		}
		must(t, "drain", w.Order(t.Context(), cluster.Drain, 3))
		write(20)
		settled(t, w, 3, false)

		w.Crash(t, 4)
		write(10)
		time.Sleep(11 * time.Minute)
		settled(t, w, 4, false)
		write(10)
		w.Restart(t, 4)
		write(10)
		settled(t, w, 4, true)
		bob.gets(t, texts[sent-1])
		if got := bob.texts(t, alice.id().String()); !slices.Equal(got, texts[:sent]) {
			t.Errorf("bob has %d messages, want each of %d once and in order", len(got), sent)
		}
	})
}

// TestOrdersOfOneInstantAreFollowed: a script gives one order after the other, and the clock has not moved.
func TestOrdersOfOneInstantAreFollowed(t *testing.T) {
	testenv.Slow(t)
	swarmtest.Bubble(t, node.EmbeddedConfig{}, func(t *testing.T, w *swarmtest.World) {
		for range 3 {
			must(t, "drain", w.Order(patient(t), cluster.Drain, 2))
			must(t, "undrain", w.Order(patient(t), cluster.Undrain, 2))
		}
	})
}
