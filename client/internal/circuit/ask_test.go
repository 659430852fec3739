package circuit

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/internal/unixms"
)

// A browser can dial only the nodes with a web endpoint, which may be as few as here.
func TestAskOfTheOnlyLiveGuardDoesNotHang(t *testing.T) {
	testenv.Bubble(t, func(t *testing.T) {
		c := five(t)
		live, dead := c.nodes[3], c.nodes[4]
		c.publish(func(d *directory.Directory) {
			for i, node := range d.Nodes {
				if node.ID != live.id && node.ID != dead.id {
					d.Nodes[i].ClientAddrs = nil
				}
			}
		})
		own := c.mailboxIn(1, 1)
		n, _ := c.connect(t.TempDir(), own, nil)
		c.crash(dead)
		ctx := within(t)
		_, err := n.Ask(ctx, own, storeOf(own, "hello"), unsigned, c.nodes[2].id, dead.id)
		if !errors.Is(err, fault.Unavailable) || ctx.Err() != nil {
			t.Errorf("got %v, want Unavailable before the deadline, so that the caller can try the others again", err)
		}
	})
}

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

// Callers retry after Unavailable, and take any other error for a replica's refusal.
func TestAskOfAMovedMailboxCanBeRetried(t *testing.T) {
	testenv.Bubble(t, func(t *testing.T) {
		n, m, _ := clientOfMovedMailbox(t)
		_, err := n.Ask(within(t), m, storeOf(m, "x"), unsigned)
		if err != nil && fault.KindOf(err) != fault.Unavailable {
			t.Errorf("with the old directory: got %v of the kind %v, want Unavailable", err, fault.KindOf(err))
		}
		time.Sleep(10 * time.Second)
		if _, err := n.Ask(within(t), m, storeOf(m, "x"), unsigned); err != nil {
			t.Errorf("retry: %v", err)
		}
	})
}
