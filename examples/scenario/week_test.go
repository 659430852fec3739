package scenario_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/test/starlingtest"
)

func TestBadWeek(t *testing.T) {
	if testing.Short() {
		t.Skip("needs a cluster")
	}
	synctest.Test(t, func(t *testing.T) {
		cluster := starlingtest.NewCluster(t, starlingtest.Config{Nodes: 3})
		alice := cluster.NewAccount("Alice")
		bob := cluster.NewAccount("Bob")
		send := func(text string) {
			if _, err := alice.Send(t.Context(), bob.Account().ID, client.Outgoing{Text: text}); err != nil {
				t.Fatal(err)
			}
		}

		// Bob has no network for a week, and then a slow one.
		cluster.Partition(bob)
		send("are you there?")
		cluster.Advance(7 * 24 * time.Hour)
		cluster.Heal()
		cluster.Slow(bob, 300*time.Millisecond)
		cluster.Sync(alice, bob) // fails unless Bob has the message

		// He loses his phone, and has only the recovery phrase.
		bob.Stop()
		bob = bob.Recover("new phone")
		cluster.Sync()
		send("welcome back")
		bob.WaitMessage("welcome back")
	})
}
