package groupchat

import (
	"context"
	"testing"

	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/cluster/clustertest"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// generations begins n generations.
func (d *device) generations(t *testing.T, id ident.GroupID, n int) {
	t.Helper()
	for range n {
		ok(t, "rekey", d.Rekey(patient(t), id))
	}
}

// TestMemberWhoseSlotsWereDroppedReturnsByItself: it was away for more generations than nodes keep slots of
// in any case.
func TestMemberWhoseSlotsWereDroppedReturnsByItself(t *testing.T) {
	testenv.Slow(t)
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		all, id := band(t, m, 2)
		alice, bob := all[0], all[1]
		bob.idle(t)
		bob.stop()
		alice.generations(t, id, 5)
		ok(t, "drop slots", alice.dropSlots(patient(t), id))
		bob = bob.reopen(t)
		bob.in(t, id, "it asks for keys", func(g View) bool {
			return g.Status == Returning &&
				g.Warning != ""
		})
		bob.in(t, id, "it is back", status(Joined))
		alice.say(t, id, "welcome back")
		bob.message(t, "welcome back")
		alice.sawReturn(t, id, bob.id())
		if got := bob.told(t, id, bob.id()); got[conv.NoticeRemoved] != 0 {
			t.Errorf("got %v, want no removal", got)
		}
	})
}

// TestRemovalWhileAwayIsLearned after many generations as long as slots from before are there, and of the
// newest ones at any rate.
func TestRemovalWhileAwayIsLearned(t *testing.T) {
	for name, c := range map[string]struct {
		generations int
		drop        bool
	}{"long ago": {5, false}, "slots dropped": {3, true}} {
		t.Run(name, func(t *testing.T) {
			play(t, func(t *testing.T, m *clustertest.Mailboxes) {
				all, id := band(t, m, 2)
				alice, bob := all[0], all[1]
				bob.stop()
				ok(t, "remove", alice.Remove(patient(t), id, Remove, bob.id()))
				alice.generations(t, id, c.generations)
				if c.drop {
					ok(t, "drop slots", alice.dropSlots(patient(t), id))
				}
				bob = bob.reopen(t)
				bob.in(t, id, "removal", status(Removed))
			})
		})
	}
}

// dropSlots deletes all slots that a group's mailbox has, with the admin key.
func (d *device) dropSlots(ctx context.Context, id ident.GroupID) error {
	var key member.SeedKey
	err := d.core.View(func(tx *store.Tx) error {
		g, err := d.member.Get(tx, id)
		if err == nil {
			seed, _ := g.State.AdminKey()
			key = member.SeedKey{Seed: seed}
		}
		return err
	})
	if err != nil {
		return err
	}
	_, _, err = d.member.Request(ctx, id, key, envelope.DeleteBefore{Namespace: envelope.GroupSlots,
		Before: 1<<63 - 1})
	return err
}
