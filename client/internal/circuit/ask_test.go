package circuit

import (
	"errors"
	"slices"
	"testing"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testenv"
	"github.com/starling-swarm/starling/internal/unixms"
)

func TestAskEndsAtAnotherReplica(t *testing.T) {
	testenv.Bubble(t, func(t *testing.T) {
		c := five(t)
		own, peer := c.mailboxIn(0, 1), c.mailboxIn(1, 2)
		n, _ := c.connect(t.TempDir(), own, nil)
		var by ident.NodeID
		sign := func(node ident.NodeID, tag [32]byte, ms unixms.Time, label string,
			b []byte) envelope.Signed {
			by = node
			return unsigned(node, tag, ms, label, b)
		}
		var known []ident.NodeID
		for range 3 {
			if _, err := n.Ask(within(t), peer, storeOf(peer, "hello"), sign, known...); err != nil {
				t.Fatalf("besides %d replicas: %v", len(known), err)
			}
			if swarm, _ := n.Directory().SwarmOf(peer); !slices.Contains(swarm.Replicas, by) ||
				slices.Contains(known, by) {
				t.Fatalf("%s answered, want a replica that is none of %v", by.Short(), known)
			}
			known = append(known, by)
		}
		if _, err := n.Ask(within(t), peer, storeOf(peer, "hello"), sign, known...); !errors.Is(err,
			fault.NotFound) {
			t.Errorf("got %v with no replica left, want not found", err)
		}
	})
}
