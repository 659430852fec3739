package client_test

import (
	"testing"

	"github.com/starling-swarm/starling/client"
)

// The client does not run, so no event can come from reading the change back from the mailbox.
func TestLocalChangesOfTheAccountAreEvents(t *testing.T) {
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		c := idleClient(t, cluster)
		events := c.Events()
		defer events.Close()
		must(t, c.Rename(t.Context(), "Alicia"))
		must(t, c.SetSetting(t.Context(), "typing", true))
		must(t, c.SetPicture(t.Context(), []byte("smile")))
		for _, want := range []string{"profile", "settings", "profile"} {
			var e client.Event
			for e.Kind != client.EventAccount {
				var err error
				e, err = events.Next(patient(t))
				must(t, err)
			}
			if e.Text != want {
				t.Errorf("got a change of %q, want %q", e.Text, want)
			}
		}
	})
}
