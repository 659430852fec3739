package client_test

import (
	"errors"
	"testing"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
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
