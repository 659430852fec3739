package client_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/envelope"
)

func TestRemovalOfADeviceTellsNothingToAContactWhoNeverWrote(t *testing.T) {
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		m.Directory().Nodes[0].ClientAddrs = []string{"https://chat.example"}
		alice, old := twoDevices(t, m, "Alice")
		bob, _ := create(t, m, "Bob")
		_, err := alice.AddContact(patient(t), bob.id(), "")
		must(t, err)
		alice.stop()
		alice = alice.reopenTapped(t, func(r *envelope.Request) error {
			if put, ok := r.Ops[0].(envelope.Store); ok && put.Namespace == envelope.Inbox {
				t.Error("Alice has stored mail in an inbox")
			}
			return nil
		})
		must(t, alice.Device(old.Account().Device).Revoke(patient(t)))
		time.Sleep(time.Minute)
		if c, _ := bob.Contact(alice.id()).Get(t.Context()); c.Name != "" {
			t.Errorf("Bob, to whom Alice has never written, has learned the name %q", c.Name)
		}
	})
}

func TestNewPreviewKeysRepeatNoDeletionsToARecoveredContact(t *testing.T) {
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		m.Directory().Nodes[0].ClientAddrs = []string{"https://chat.example"}
		alice, _ := create(t, m, "Alice")
		lost, words := create(t, m, "Bob")
		lost.stop()
		bob := recovered(t, m, words, "phone")
		befriend(t, alice, bob)
		_, err := alice.Message(alice.sendAndSettle(t, bob.id(), "oops")).DeleteForEveryone(patient(t))
		must(t, err)
		time.Sleep(time.Hour)
		alice.stop()
		var stores atomic.Int32
		alice = alice.reopenTapped(t, func(r *envelope.Request) error {
			if put, ok := r.Ops[0].(envelope.Store); ok && put.Namespace == envelope.Inbox {
				stores.Add(int32(len(r.Ops)))
			}
			return nil
		})
		alice.showPreviews(t)
		time.Sleep(time.Minute)
		if got := stores.Load(); got != 1 {
			t.Errorf("got %d stores in Bob's inbox, want only the greeting", got)
		}
	})
}
