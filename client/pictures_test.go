package client_test

import (
	"errors"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func (d *device) picture(t testing.TB, of ident.AccountID) string {
	t.Helper()
	b, err := d.Contact(of).Picture(patient(t))
	must(t, err)
	return string(b)
}

// TestPicturesReachEveryDeviceOfContacts gives Alice a picture, and Bob a device that did not see how she
// told it.
func TestPicturesReachEveryDeviceOfContacts(t *testing.T) {
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		alice, _ := create(t, m, "Alice")
		bob1, words := create(t, m, "Bob")
		bob1.send(t, alice.id(), "hi")
		alice.message(t, "hi")
		if err := alice.SetPicture(patient(t), make([]byte, client.MaxPreview+1)); !errors.Is(err, fault.Invalid) {
			t.Errorf("a picture that is too large: got %v, want invalid", err)
		}
		must(t, alice.SetPicture(patient(t), []byte("smile")))
		alice.send(t, bob1.id(), "look at me")
		bob1.message(t, "look at me")
		if got := bob1.picture(t, alice.id()); got != "smile" || alice.picture(t, alice.id()) != "smile" {
			t.Errorf("got the picture %q, want the one that was set", got)
		}

		bob2 := link(t, m, bob1, words, "second")
		for _, text := range []string{"the nodes refuse this once: there is another device", "now she knows it"} {
			alice.send(t, bob1.id(), text)
			bob2.message(t, text)
		}
		if got := bob2.picture(t, alice.id()); got != "smile" {
			t.Errorf("a device that came later: got %q, want the picture", got)
		}

		must(t, alice.SetPicture(patient(t), nil))
		alice.send(t, bob1.id(), "gone")
		bob1.message(t, "gone")
		if got := bob1.picture(t, alice.id()); got != "" {
			t.Errorf("after it was taken away: got %q, want none", got)
		}
	})
}

// TestNewDeviceHasProfilesBeforeAnybodyWrites gives Bob a new device, after he has seen the pictures of his contact Alice, of
// their group, and of its member Carol, and Alice's username.
func TestNewDeviceHasProfilesBeforeAnybodyWrites(t *testing.T) {
	testenv.Extended(t)
	for name, tt := range map[string]struct {
		newDevice func(t *testing.T, m mailboxes, bob *device, words string) *device
		inGroup   bool // it gets the group's keys without an admin
		needsHer  bool // Alice has to be online
	}{
		"linked": {inGroup: true, newDevice: func(t *testing.T, m mailboxes, bob *device, _ string) *device {
			return linkByInvite(t, m, bob, "phone")
		}},
		"linked without history": {inGroup: true, newDevice: func(t *testing.T, m mailboxes, bob *device, _ string) *device {
			bob.KeepHistory(true)
			return linkByInvite(t, m, bob, "phone")
		}},
		"recovered with a backup": {newDevice: func(t *testing.T, m mailboxes, bob *device, words string) *device {
			bob.backUp(t)
			bob.stop()
			return restored(t, m, words)
		}},
		"recovered without a backup": {needsHer: true, newDevice: func(t *testing.T, m mailboxes, bob *device, words string) *device {
			bob.stop()
			return recovered(t, m, words, "phone")
		}},
	} {
		t.Run(name, func(t *testing.T) {
			inFakeTime(t, func(t *testing.T, m mailboxes) {
				alice, _ := create(t, m, "Alice")
				bob, words := create(t, m, "Bob")
				carol, _ := create(t, m, "Carol")
				must(t, m.SetLimit("name-stamp-bits", 1))
				must(t, alice.SetPicture(patient(t), []byte("smile")))
				must(t, carol.SetPicture(patient(t), []byte("wink")))
				must(t, alice.Username("alice").Claim(patient(t), nil))
				must(t, alice.Username("alice").Show(patient(t)))
				bob.send(t, alice.id(), "hi")
				alice.message(t, "hi")
				alice.send(t, bob.id(), "hello")
				bob.message(t, "hello")
				group, link := bob.open(t, "band", 1)
				must(t, bob.Group(group).SetInfo(patient(t), client.GroupInfo{Picture: new([]byte("logo"))}))
				carol.walkIn(t, link)
				carol.send(t, group, "I am Carol")
				bob.message(t, "I am Carol")
				time.Sleep(10 * time.Minute)
				carol.stop()
				if !tt.needsHer {
					alice.stop()
				}

				phone := tt.newDevice(t, m, bob, words)
				time.Sleep(2 * time.Minute)
				if got := phone.picture(t, alice.id()); got != "smile" {
					t.Errorf("got the picture %q of a contact, want hers", got)
				}
				if got := contactOf(t, phone, alice.id()).Username; got != "alice" {
					t.Errorf("got the username %q of a contact, want hers", got)
				}
				if got := phone.picture(t, carol.id()); got != "wink" && !tt.needsHer {
					t.Errorf("got the picture %q of a member, want hers", got)
				}
				if g, err := phone.Group(group).Get(t.Context()); err != nil || tt.inGroup && string(g.Picture) != "logo" {
					t.Errorf("got the picture %q of the group, %v, want its own", g.Picture, err)
				}
			})
		})
	}
}

func TestRecoveryIsAnsweredWithThePictureOnce(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		alice, _ := create(t, m, "Alice")
		bob, words := create(t, m, "Bob")
		must(t, alice.SetPicture(patient(t), []byte("smile")))
		bob.send(t, alice.id(), "hi")
		alice.message(t, "hi")
		alice.send(t, bob.id(), "hello")
		must(t, bob.Idle(patient(t)))
		bob.stop()
		phone := recovered(t, m, words, "phone")
		time.Sleep(time.Minute)
		before := len(m.Held(phone.Mailbox(), envelope.Inbox))

		must(t, phone.Rotate(patient(t))) // Alice's next message would carry the picture again
		must(t, phone.AnnounceProfile())
		time.Sleep(time.Minute)
		if got := len(m.Held(phone.Mailbox(), envelope.Inbox)); got != before || phone.picture(t, alice.id()) != "smile" {
			t.Errorf("got %d further answers and the picture %q, want none and hers", got-before, phone.picture(t, alice.id()))
		}
	})
}
