package client_test

import (
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// groupOfContacts returns a group of Alice, whose phrase is words, with the plain member Bob.
func groupOfContacts(t *testing.T, m mailboxes) (alice, bob *device, id ident.GroupID, words string) {
	alice, words = create(t, m, "Alice")
	bob, _ = create(t, m, "Bob")
	befriend(t, alice, bob)
	id = alice.group(t, "family").ID
	alice.add(t, id, bob)
	time.Sleep(time.Minute)
	return alice, bob, id, words
}

// sendAndSettle sends a text, and gives it time to arrive.
func (d *device) sendAndSettle(t *testing.T, to ident.Peer, text string) client.Ref {
	sent := d.send(t, to, text)
	time.Sleep(5 * time.Second)
	return client.Ref{Author: d.id(), ID: sent.ID}
}

func TestContactRemovesOnlyItsGroupMessagesFromBeforeARecovery(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		alice, bob, id, words := groupOfContacts(t, m)
		remove := func(d *device, what string, ref client.Ref, want bool) {
			t.Helper()
			must(t, bob.SendRemoval(d.id(), ref))
			time.Sleep(time.Minute)
			if _, shown := d.only(t, ref.ID); shown == want {
				t.Errorf("%s: got removed %v, want %v", what, !shown, want)
			}
		}
		his, hers := bob.sendAndSettle(t, id, "his"), alice.sendAndSettle(t, id, "hers")
		direct := bob.sendAndSettle(t, alice.id(), "direct")
		remove(alice, "without a recovery", his, false)
		alice.backUp(t)
		alice.stop()

		phone := restored(t, m, words)
		time.Sleep(2 * time.Minute)
		remove(phone, "another author's message", hers, false)
		remove(phone, "a direct message", direct, false)
		remove(phone, "a message after the recovery", bob.sendAndSettle(t, id, "later"), false)
		remove(phone, "his restored message", his, true)
	})
}

func TestDocumentsKeepOnlyDeletionsThatTheAccountMayRepeat(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		alice, bob, id, _ := groupOfContacts(t, m)
		wantShared := func(who string, d *device, want int) {
			t.Helper()
			if got, err := d.SharedDeletions(); err != nil || got != want {
				t.Errorf("%s: got %d deletions, %v, want %d", who, got, err, want)
			}
		}
		for _, d := range []*device{alice, bob} {
			_, err := d.Message(d.sendAndSettle(t, id, "oops")).DeleteForEveryone(patient(t))
			must(t, err)
		}
		time.Sleep(time.Minute)
		wantShared("the admin", alice, 2)
		wantShared("the plain member", bob, 1)

		alice.stop()
		bob.stop()
		time.Sleep(125 * 24 * time.Hour)
		alice = alice.reopen(t)
		time.Sleep(time.Minute)
		wantShared("the admin after four months", alice, 2)
	})
}
