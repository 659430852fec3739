package stories

import (
	"fmt"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// TestPeopleTalkOverPoorLinks: alice is behind a satellite, on a crowded mobile network, behind a router that
// forgets connections, or moves through tunnels. She makes an account there, and what she and bob write
// arrives.
func TestPeopleTalkOverPoorLinks(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	for name, tc := range map[string]struct {
		quality memnet.Quality
		befalls func(w *swarmtest.World) // before each message; nil: nothing
	}{
		"satellite": {memnet.Quality{Delay: 400 * time.Millisecond}, nil},
		"crowded": {memnet.Quality{Delay: 700 * time.Millisecond, Jitter: 400 * time.Millisecond, Loss: 0.02},
			nil},
		"forgetful": {memnet.Quality{Delay: 20 * time.Millisecond}, func(w *swarmtest.World) {
			for i := range 5 {
				w.Net.Reset("alice", w.NodeHost(i))
			}
		}},
		"tunnels": {memnet.Quality{Delay: 50 * time.Millisecond, Loss: 0.1}, func(w *swarmtest.World) {
			w.Net.Partition("alice")
			time.AfterFunc(10*time.Second, w.Net.Heal)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			testenv.LongExcept(t, "tunnels")
			swarmtest.Bubble(t, node.EmbeddedConfig{}, func(t *testing.T, w *swarmtest.World) {
				w.Net.Shape(tc.quality, "alice")
				alice, bob := create(t, w, "alice"), create(t, w, "bob")
				for i := range 4 {
					if tc.befalls != nil {
						tc.befalls(w)
					}
					hers, his := fmt.Sprint("alice ", i), fmt.Sprint("bob ", i)
					alice.writes(t, bob.id(), hers)
					bob.writes(t, alice.id(), his)
					bob.gets(t, hers)
					alice.gets(t, his)
					time.Sleep(time.Minute)
				}
				file := noise(1, 100_000)
				alice.sends(t, bob.id(), "holiday.bin", file)
				bob.saves(t, "holiday.bin", file)
			})
		})
	}
}
