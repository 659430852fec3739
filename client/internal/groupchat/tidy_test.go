package groupchat

import (
	"testing"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/cluster/clustertest"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestLeftoversOfGroupsGo(t *testing.T) {
	testenv.Extended(t)
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		alice := create(t, m)
		bob := create(t, m)
		carol := create(t, m)
		offered := alice.group(t, "no, thanks").ID
		alice.add(t, offered, bob)
		bob.in(t, offered, "invited", status(Invited))
		ok(t, "decline", bob.Decline(patient(t), offered))
		if _, kept := bob.leftovers(offered); kept {
			t.Error("the secret of a declined invitation is kept")
		}
		own := bob.group(t, "own").ID
		ok(t, "note", bob.noteReturn(own, carol.id()))
		bob.stop()
		time.Sleep(15 * 24 * time.Hour)
		bob = bob.reopen(t)
		bob.until(t, "what nobody waits for is gone", func() bool {
			_, invitation := bob.leftovers(offered)
			back, _ := bob.leftovers(own)
			return !invitation && back == 0
		})
	})
}

// noteReturn leaves what an admin's device notes of a member that asked to return, without the wish itself.
func (d *device) noteReturn(id ident.GroupID, account ident.AccountID) error {
	return d.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		member.MarkerBack.For(account).Set(tx, id, store.Held)
		return tx.Err()
	})
}

// leftovers returns how many returns a device has noted of a group, and whether it keeps an invitation
// to it.
func (d *device) leftovers(id ident.GroupID) (back int, invitation bool) {
	d.core.View(func(tx *store.Tx) error {
		back = len(member.MarkerBack.Accounts(tx, id))
		if g, err := d.member.Get(tx, id); err == nil {
			for _, o := range g.Record.Offers {
				invitation = invitation || o.Secret != nil
			}
		}
		return nil
	})
	return back, invitation
}
