package client_test

import (
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
)

// failWholeLogReads fails the request with which a device applies a handover.
func failWholeLogReads(_ string, r *envelope.Request, _ *envelope.Response) error {
	read, isRead := r.Ops[0].(envelope.Retrieve)
	if isRead && read.After == 0 && slices.Equal(read.Namespaces, []envelope.Namespace{envelope.GroupLog}) {
		return fault.New(fault.Unavailable, "read", "the circuit was closed")
	}
	return nil
}

func TestUnfetchedMessagesSurviveAFailedAttemptAtAHandover(t *testing.T) {
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		alice, _ := create(t, cluster, "Alice")
		bob, sibling := twoDevices(t, cluster, "Bob")
		approve(t, alice, bob)
		id := alice.group(t, "walkers").ID
		alice.let(t, id, bob)
		sibling.in(t, id, "the group", status(client.GroupJoined))
		time.Sleep(time.Minute)
		bob.stop()
		sibling.stop()
		alice.say(t, id, "under the old keys")
		sibling = sibling.damage(t, func(c *client.Client) error { return c.LoseGroup(id) })
		time.Sleep(15 * time.Minute)
		sibling.in(t, id, "the rejoin", status(client.GroupJoined))
		alice.sawReturn(t, id, bob.id())
		sibling.stop()

		network := &tapped{Network: cluster, after: failWholeLogReads}
		bob.cfg.SetNetwork(func(client.Network) client.Network { return network })
		bob = bob.reopen(t)
		time.Sleep(10 * time.Second)
		network.tap(nil)
		time.Sleep(5 * time.Minute)
		if !bob.allTexts(t)["under the old keys"] {
			t.Error("the message that only this device could decrypt is missing")
		}
	})
}
