package client_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/internal/unixms"
)

// unsigned is what a stranger signs.
func unsigned(_ ident.NodeID, _ [32]byte, at unixms.Time, _ string, b []byte) envelope.Signed {
	return envelope.Signed{TimeMS: at, Bytes: b}
}

// flood stores messages that nobody can open in an account's inbox: large ones, then small ones.
func (m mailboxes) flood(t testing.TB, id ident.AccountID, large, small int) {
	t.Helper()
	box := m.inboxOf(t, id)
	for i := range large + small {
		size := envelope.MaxBody
		if i >= large {
			size = 1536
		}
		body := append(fmt.Appendf(nil, "%d %d", i, time.Now().UnixNano()), make([]byte, size)...)[:size]
		r := &envelope.Request{Mailbox: box, Ops: []envelope.Op{envelope.Store{Namespace: envelope.Inbox,
			TTL: 14 * 24 * 3600, Body: body}}}
		resp, _, err := m.Do(t.Context(), "send", box, r.Encode(), unsigned)
		if err = errors.Join(err, resp.Err()); err != nil {
			t.Fatalf("flood: %v", err)
		}
	}
}

// TestFloodOfStrangersCausesNoLockout fills an inbox with as much as the whole mailbox once held, while no
// device of the account runs.
func TestFloodOfStrangersCausesNoLockout(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		alice, words := create(t, cluster, "Alice")
		lost := link(t, cluster, alice, words, "lost phone")
		bob, _ := create(t, cluster, "Bob")
		befriend(t, alice, bob)
		gone := lost.Account().Device
		lost.stop()
		alice.stop()

		cluster.flood(t, alice.id(), 100, 50)
		sent := bob.send(t, alice.id(), "are you there?")
		if _, err := bob.Wait(patient(t), sent.ID, client.StateStored); err != nil {
			t.Fatalf("a friend's message into a full inbox: %v", err)
		}
		cluster.flood(t, alice.id(), 341, 159)

		alice = alice.reopen(t)
		alice.message(t, "are you there?")
		if err := alice.Contact(bob.id()).SetNick(patient(t), "bobby"); err != nil {
			t.Fatal(err)
		}
		if err := alice.Idle(patient(t)); err != nil {
			t.Errorf("share documents: %v", err)
		}
		if err := alice.Device(gone).Revoke(patient(t)); err != nil {
			t.Errorf("remove a device: %v", err)
		}
		// Whoever has lost every device comes back with the phrase.
		alice.stop()
		c, recovered, err := client.Restore(patient(t), config(t, cluster, "new"), words,
			client.RestoreOptions{NoWait: true})
		if err != nil || !recovered {
			t.Fatalf("recover: got %v, %v", recovered, err)
		}
		c.Close()
	})
}

// TestBlockedAccountIsAStrangerToTheNodes blocks a friend: what it stores from then on goes in a flood as a
// stranger's does, and what another friend stores stays.
func TestBlockedAccountIsAStrangerToTheNodes(t *testing.T) {
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		cluster.Want(4)
		alice, _ := create(t, cluster, "Alice")
		bob, _ := create(t, cluster, "Bob")
		carol, _ := create(t, cluster, "Carol")
		befriend(t, alice, bob)
		befriend(t, alice, carol)
		if err := alice.Contact(bob.id()).Block(patient(t)); err != nil {
			t.Fatal(err)
		}
		alice.settled(t)
		alice.send(t, carol.id(), "Bob is out")
		carol.message(t, "Bob is out")
		alice.settled(t)
		alice.stop()
		carol.settled(t) // her receipt must not be taken for what comes next

		// store returns the number of the message in Alice's mailbox.
		store := func(from *device, text string) envelope.Seq {
			t.Helper()
			sent := from.send(t, alice.id(), text)
			if _, err := from.Wait(patient(t), sent.ID, client.StateStored); err != nil {
				t.Fatalf("%s: %v", text, err)
			}
			held := cluster.Held(cluster.inboxOf(t, alice.id()), envelope.Inbox)
			return held[len(held)-1].Seq
		}
		friends, blocked := store(carol, "of a friend"), store(bob, "of somebody blocked")
		cluster.Want(0)
		cluster.flood(t, alice.id(), 0, 200)
		var left []envelope.Seq
		for _, e := range cluster.Held(cluster.inboxOf(t, alice.id()), envelope.Inbox) {
			left = append(left, e.Seq)
		}
		if !slices.Contains(left, friends) || slices.Contains(left, blocked) {
			t.Errorf("after a flood: friend's message there %v, want true; "+
				"that of somebody blocked %v, want false",
				slices.Contains(left, friends), slices.Contains(left, blocked))
		}
		alice = alice.reopen(t)
		alice.message(t, "of a friend")
	})
}

// TestFirstMessageIntoAFullInboxCostsMore writes to somebody whose inbox is full of strangers' messages.
func TestFirstMessageIntoAFullInboxCostsMore(t *testing.T) {
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		alice, _ := create(t, cluster, "Alice")
		bob, _ := create(t, cluster, "Bob")
		alice.stop()
		cluster.flood(t, alice.id(), 0, 200)
		cluster.Want(4)
		box := cluster.inboxOf(t, alice.id())
		cheap := envelope.Store{Namespace: envelope.Inbox, TTL: 60, Body: []byte("cheap")}
		resp, _, err := cluster.Do(t.Context(), "send", box, (&envelope.Request{Mailbox: box,
			Ops: []envelope.Op{cheap}}).Encode(), unsigned)
		if err != nil || !errors.Is(resp.Err(), fault.Denied) {
			t.Fatalf("without a stamp: got %v, %v, want denied", resp, err)
		}
		sent := bob.send(t, alice.id(), "do you remember me?")
		if _, err := bob.Wait(patient(t), sent.ID, client.StateStored); err != nil {
			t.Fatalf("first message: %v", err)
		}
		alice.reopen(t).message(t, "do you remember me?")
	})
}
