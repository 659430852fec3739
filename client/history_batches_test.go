package client_test

import (
	"testing"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// Each transaction of an import rewrites most of the index by message ID, and reports progress once.
func TestLongHistoryIsStoredInFewTransactions(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		const messages, perChunk = 15_000, 300
		phone, words := create(t, cluster, "Alice")
		must(t, phone.Seed(5, 5, messages))
		laptop := link(t, cluster, phone, words, "laptop")
		var steps []int
		laptop.next(t, "history", func(e client.Event) bool {
			if e.Kind != client.EventHistory {
				return false
			}
			if e.History.Messages > 0 {
				steps = append(steps, e.History.Messages)
			}
			return e.History.Done
		})
		if len(steps) > messages/perChunk/2 || steps[0] > perChunk {
			t.Errorf("got the messages in steps of %v, want the first chunk at once, and then large steps", steps)
		}
		sameMessages(t, phone, laptop)
	})
}
