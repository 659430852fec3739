package stories

import (
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// TestClientsOutliveTheSigners: two of three signers burn, and nobody notices for days. Once the directory is
// recovered everybody follows, also who was away for a month.
func TestClientsOutliveTheSigners(t *testing.T) {
	testenv.Long(t)
	testenv.NoRace(t)
	cfg := node.EmbeddedConfig{Nodes: 7, Swarms: 1, Replication: 5}
	swarmtest.Bubble(t, cfg, func(t *testing.T, w *swarmtest.World) {
		w.Honest = false // who was away for longer than mail lives warns once that nodes differ
		nodes := func(from, to int) (ids []ident.NodeID) {
			for _, n := range w.Nodes()[from:to] {
				ids = append(ids, n.ID)
			}
			return ids
		}
		change := func(at int, c node.SignerChange) {
			t.Helper()
			must(t, "change signers", w.ChangeSigners(patient(t), at, c))
			time.Sleep(time.Second) // the next is typed when all nodes have heard of it
		}
		away := func(d time.Duration, all ...*device) {
			t.Helper()
			for _, who := range all {
				who.stop()
			}
			w.Off(t, d)
			for _, who := range all {
				who.reopen(t)
			}
		}
		alice, bob, carol := create(t, w, "alice"), create(t, w, "bob"), create(t, w, "carol")
		alice.writes(t, carol.id(), "see you")
		carol.gets(t, "see you")
		change(6, node.SignerChange{Remove: nodes(3, 7)})
		carol.stop()
		w.Crash(t, 0)
		w.Crash(t, 1)
		away(3*24*time.Hour, alice, bob)
		alice.writes(t, bob.id(), "still there?")
		bob.gets(t, "still there?")

		change(2, node.SignerChange{Remove: nodes(0, 2), Recover: true})
		change(5, node.SignerChange{Add: nodes(5, 7)})
		away(27*24*time.Hour, alice, bob)
		alice.writes(t, carol.id(), "welcome back")
		bob.writes(t, alice.id(), "yes")
		alice.gets(t, "yes")
		carol.reopen(t)
		carol.gets(t, "welcome back")
	})
}
