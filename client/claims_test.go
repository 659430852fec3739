package client_test

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/hostile"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// silentAbout is a network in which nobody answers about the certificates of others while it is set.
type silentAbout struct {
	client.Network
	set atomic.Bool
}

func (n *silentAbout) Do(ctx context.Context, purpose string, m ident.MailboxID, b []byte,
	sign client.SignFunc) (*envelope.Response, ident.Path, error) {
	if purpose == client.PurposeFetch && n.set.Load() {
		<-ctx.Done()
		return nil, ident.Path{}, fault.Wrap(fault.Unavailable, "reach mailbox", ctx.Err())
	}
	return n.Network.Do(ctx, purpose, m, b, sign)
}

// amongFriends plays a story in fake time: Alice and Bob know each other, and others' certificates can be
// kept from Alice.
func amongFriends(t *testing.T, story func(t *testing.T, m mailboxes, n *silentAbout, alice, bob *device)) {
	t.Helper()
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		n := &silentAbout{Network: m}
		cfg := config(t, m, "alice-1")
		cfg.SetNetwork(func(client.Network) client.Network { return n })
		alice, _ := createWith(t, cfg, "Alice")
		bob, _ := create(t, m, "Bob")
		befriend(t, alice, bob)
		story(t, m, n, alice, bob)
	})
}

// forge stores a text in an account's inbox in another's name.
func (m mailboxes) forge(t *testing.T, to, from ident.AccountID, text string) {
	t.Helper()
	box := m.inboxOf(t, to)
	do := func(op envelope.Op) envelope.Result {
		t.Helper()
		r := &envelope.Request{Mailbox: box, Ops: []envelope.Op{op}}
		resp, _, err := m.Do(t.Context(), "send", box, r.Encode(), unsigned)
		must(t, err)
		must(t, resp.Err())
		return resp.Results[0]
	}
	days := do(envelope.RetrieveKey{Namespace: envelope.Days, Key: account.DayKey(account.Day(time.Now()))})
	record, err := account.OpenRecord(to, days.Envelopes[0])
	must(t, err)
	body, err := proto.Marshal(&bodyv1.Body{Kind: &bodyv1.Body_Text{Text: &bodyv1.Text{Text: text}}})
	must(t, err)
	f := hostile.Forged{From: from, Generation: 4_000_000_000, SentAt: unixms.Of(time.Now()), Body: body}
	copy(f.ID[:], text)
	blob, err := f.Seal(record)
	must(t, err)
	do(envelope.Store{Namespace: envelope.Inbox, TTL: 3600, Body: blob})
}

// talk returns the texts of a conversation, and what is claimed in the other's name.
func (d *device) talk(t *testing.T, with ident.AccountID) (texts []string, claimed int) {
	t.Helper()
	all, err := d.Messages(t.Context(), client.Filter{Conversation: with.String()})
	must(t, err)
	for _, m := range all {
		texts = append(texts, m.Text)
	}
	requests, err := d.Requests(t.Context())
	must(t, err)
	for _, r := range requests {
		if r.Contact.ID == with && r.Claimed {
			claimed += r.Messages
		}
	}
	return texts, claimed
}

// TestForgedMailIsInNoConversation writes to Alice in Bob's name, while his certificates cannot be had and
// then while they can.
func TestForgedMailIsInNoConversation(t *testing.T) {
	amongFriends(t, func(t *testing.T, m mailboxes, n *silentAbout, alice, bob *device) {
		before, err := alice.Conversation(bob.id()).Get(t.Context())
		must(t, err)
		n.set.Store(true)
		for i := range 4 {
			m.forge(t, alice.id(), bob.id(), fmt.Sprint("forged ", i))
		}
		began := time.Now()
		bob.send(t, alice.id(), "it is me")
		alice.message(t, "it is me")
		if d := time.Since(began); d > people.VerifyTimeout+time.Second {
			t.Errorf("forged mail held a true message up for %s, want at most one lookup", d)
		}
		texts, claimed := alice.talk(t, bob.id())
		if want := []string{"hello", "hi", "it is me"}; !slices.Equal(texts, want) || claimed != 4 {
			t.Errorf("Alice has %q of Bob and %d claims, want %q and 4", texts, claimed, want)
		}
		after, err := alice.Conversation(bob.id()).Get(t.Context())
		must(t, err)
		if after.LastText != "it is me" || after.Unread != before.Unread+1 || after.Request {
			t.Errorf("conversation: got %+v, want one more unread message, the true one", after)
		}

		n.set.Store(false)
		time.Sleep(10 * time.Minute)
		if texts, claimed := alice.talk(t, bob.id()); len(texts) != 3 || claimed != 0 {
			t.Errorf("once Bob's certificates are there: got %q and %d claims, want the forged ones gone",
				texts, claimed)
		}
	})
}

// TestClaimsMoveWhenTheyAreProven lets Bob write while a device of Alice cannot have his certificates.
func TestClaimsMoveWhenTheyAreProven(t *testing.T) {
	amongFriends(t, func(t *testing.T, m mailboxes, n *silentAbout, alice, bob *device) {
		must(t, alice.ForgetCertificates(bob.id()))
		n.set.Store(true)
		bob.send(t, alice.id(), "one")
		bob.send(t, alice.id(), "two")
		time.Sleep(time.Minute)
		if texts, claimed := alice.talk(t, bob.id()); len(texts) != 2 || claimed != 2 {
			t.Errorf("got %q and %d claims, want two claims", texts, claimed)
		}
		n.set.Store(false)
		alice.message(t, "one")
		if got := alice.message(t, "two"); got.Unverified || got.Request {
			t.Errorf("got %+v, want a message of a contact", got)
		}
		bob.send(t, alice.id(), "three")
		alice.message(t, "three")
		want := []string{"hello", "hi", "one", "two", "three"}
		if texts, claimed := alice.talk(t, bob.id()); !slices.Equal(texts, want) || claimed != 0 {
			t.Errorf("got %q and %d claims, want %q and none", texts, claimed, want)
		}
	})
}

// TestClaimsInAContactsNameCanBeDeclined leaves the conversation with the contact as it is. What proves to be
// theirs comes all the same.
func TestClaimsInAContactsNameCanBeDeclined(t *testing.T) {
	amongFriends(t, func(t *testing.T, m mailboxes, n *silentAbout, alice, bob *device) {
		must(t, alice.ForgetCertificates(bob.id()))
		n.set.Store(true)
		m.forge(t, alice.id(), bob.id(), "forged")
		bob.send(t, alice.id(), "true")
		time.Sleep(time.Second)
		if _, claimed := alice.talk(t, bob.id()); claimed != 2 {
			t.Errorf("got %d claims, want 2", claimed)
		}
		must(t, alice.Contact(bob.id()).Decline(patient(t)))
		if texts, claimed := alice.talk(t, bob.id()); len(texts) != 2 || claimed != 0 {
			t.Errorf("declined: got %q and %d claims, want two messages of Bob", texts, claimed)
		}
		n.set.Store(false)
		alice.message(t, "true")
	})
}
