package stories

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// Batches in flight overtake each other on parallel circuits, and a reset loses some of them.
func TestBacklogKeepsItsOrderThroughJitterAndResets(t *testing.T) {
	testenv.Extended(t)
	t.Run("direct", func(t *testing.T) {
		sendBacklog(t, func(_ *testing.T, _, bob *device) (ident.Peer, func()) { return bob.id(), func() {} })
	})
	t.Run("group whose keys change", func(t *testing.T) {
		sendBacklog(t, func(t *testing.T, alice, bob *device) (ident.Peer, func()) {
			bob.knows(t, alice)
			alice.knows(t, bob)
			id := bob.founds(t, alice)
			return id, func() { must(t, "rekey", bob.Group(id).Rekey(patient(t))) }
		})
	})
}

// sendBacklog sends many messages at once to the peer that open returns, and calls disturb meanwhile.
func sendBacklog(t *testing.T, open func(t *testing.T, alice, bob *device) (to ident.Peer, disturb func())) {
	swarmtest.Bubble(t, node.EmbeddedConfig{}, func(t *testing.T, w *swarmtest.World) {
		w.Net.Shape(memnet.Quality{Delay: 20 * time.Millisecond, Jitter: 60 * time.Millisecond})
		w.Net.Shape(memnet.Quality{Delay: 20 * time.Millisecond}, "alice")
		alice, bob := create(t, w, "alice"), create(t, w, "bob")
		talk(t, alice, bob, "hello")
		talk(t, bob, alice, "hello again")
		to, disturb := open(t, alice, bob)
		var want []string
		var last client.Sent
		for i := range 300 {
			want = append(want, fmt.Sprint("number ", i))
			last = alice.writes(t, to, want[i])
		}
		for range 2 {
			time.Sleep(900 * time.Millisecond)
			for i := range 5 {
				w.Net.Reset("alice", w.NodeHost(i))
			}
		}
		disturb()
		alice.stored(t, last)
		var got []string
		for len(got) < len(want) {
			got = append(got, bob.next(t, "a message", func(e client.Event) bool {
				return e.Kind == client.EventMessage && strings.HasPrefix(e.Message.Text, "number")
			}).Message.Text)
		}
		if !slices.Equal(got, want) {
			t.Errorf("got %q, want them in the order of their numbers", got)
		}
	})
}
