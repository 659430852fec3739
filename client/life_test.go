package client_test

import (
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
)

// inboxOf returns the account's mailbox.
func (m mailboxes) inboxOf(t testing.TB, id ident.AccountID) ident.MailboxID {
	t.Helper()
	box, err := account.MailboxOf(id, m.ClusterFile().ID)
	if err != nil {
		t.Fatal(err)
	}
	return box
}

// befriend lets two accounts write to each other once, so that each has the other's access key.
func befriend(t testing.TB, a, b *device) {
	t.Helper()
	a.send(t, b.id(), "hello")
	b.message(t, "hello")
	b.send(t, a.id(), "hi")
	a.message(t, "hi")
	a.settled(t)
	b.settled(t)
}

func (d *device) settled(t testing.TB) {
	t.Helper()
	if err := d.Round(patient(t)); err != nil {
		t.Fatalf("upkeep: %v", err)
	}
	if err := d.Idle(patient(t)); err != nil {
		t.Fatalf("idle: %v", err)
	}
}

// TestMailLivesAsLongAsItIsOfUse looks at what lies in an inbox whose owner is away.
func TestMailLivesAsLongAsItIsOfUse(t *testing.T) {
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		alice, _ := create(t, cluster, "Alice")
		bob, _ := create(t, cluster, "Bob")
		befriend(t, alice, bob)
		alice.stop()
		box := cluster.inboxOf(t, alice.id())
		newest := func() (e envelope.Envelope) {
			for _, e = range cluster.Held(box, envelope.Inbox) {
			}
			return e
		}
		lives := func(what string, want time.Duration, send func()) {
			t.Helper()
			before := newest().Seq
			send()
			if err := bob.Idle(patient(t)); err != nil {
				t.Fatal(err)
			}
			if e := newest(); e.Seq == before || e.Expiry.Sub(e.StoredAt) != want {
				t.Errorf("%s: got a life of %d ms, want %s", what, e.Expiry-e.StoredAt, want)
			}
		}
		lives("a message", 14*24*time.Hour, func() { bob.send(t, alice.id(), "when you are back") })
		lives("that somebody types", time.Minute, func() {
			if err := bob.Conversation(alice.id()).Typing(patient(t)); err != nil {
				t.Fatal(err)
			}
		})
		lives("a message that disappears", time.Hour+time.Minute, func() {
			if _, err := bob.Send(patient(t), alice.id(), client.Outgoing{Text: "for an hour",
				Expire: &client.Timer{After: time.Hour}}); err != nil {
				t.Fatal(err)
			}
		})
	})
}
