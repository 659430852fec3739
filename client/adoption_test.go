package client_test

import (
	"errors"
	"testing"

	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// TestAdoptionSurvivesAKillBeforeItsTransaction ends a revocation once the new keys are on disk, and the store knows nothing
// of them.
func TestAdoptionSurvivesAKillBeforeItsTransaction(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		alice, _ := create(t, m, "Alice")
		tablet := linkByInvite(t, m, alice, "tablet")
		must(t, alice.Idle(patient(t)))
		known := m.Held(alice.Mailbox(), envelope.Access)[0].Key
		before := alice.Account().Generation
		alice.SetStoreHook(func(string) (err error) {
			alice.Keys(func(s *account.State) {
				if s.G() > before {
					err = errors.New("killed")
				}
			})
			return err
		})
		if err := alice.Device(tablet.Account().Device).Revoke(patient(t)); err == nil {
			t.Fatal("the revocation has written the store after the kill")
		}
		alice.kill(t)

		again := alice.reopen(t)
		must(t, again.SyncToHeads(patient(t)))
		must(t, again.Idle(patient(t)))
		if keys := m.Held(again.Mailbox(), envelope.Access); len(keys) != 1 || keys[0].Key == known {
			t.Errorf("the mailbox has %d access keys, want one that the tablet does not know", len(keys))
		}
	})
}
