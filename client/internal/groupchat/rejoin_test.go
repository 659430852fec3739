package groupchat

import (
	"testing"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/cluster/clustertest"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testenv"
)

// TestDeviceThatLostItsStateReturnsByItself: no recovery casts doubt on it. A role does not come back.
func TestDeviceThatLostItsStateReturnsByItself(t *testing.T) {
	testenv.Slow(t)
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		all, id := band(t, m, 3)
		alice, bob, carol := all[0], all[1], all[2]
		ok(t, "role", alice.SetRole(patient(t), id, bob.id(), RoleModerator))
		bob.in(t, id, "the role", func(g View) bool { return g.Role == RoleModerator })
		bob.idle(t)
		bob.loseGroup(id)
		bob = bob.reopen(t)
		got := bob.in(t, id, "it is back", func(g View) bool { return g.Status == Joined && g.Role != "" })
		if got.Role != RoleMember {
			t.Errorf("got role %s, want member", got.Role)
		}
		bob.isTold(t, "restore its role of moderator")
		alice.say(t, id, "welcome back")
		bob.message(t, "welcome back")
		carol.message(t, "welcome back")
		alice.sawReturn(t, id, bob.id())
		carol.sawReturn(t, id, bob.id())
	})
}

// loseGroup drops the keys of a group, as a damaged device might.
func (d *device) loseGroup(id ident.GroupID) {
	d.core.ApplyIncoming(func(tx *store.Tx, _ *core.Effects) error {
		g, err := d.get(tx, id)
		if err != nil {
			return err
		}
		g.state = nil
		d.saveState(tx, g)
		return tx.Err()
	})
}

func TestUnreadableStateIsReplaced(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		all, id := band(t, m, 2)
		alice, bob := all[0], all[1]
		bob.idle(t)
		ok(t, "spoil state", bob.core.Update(func(tx *store.Tx, _ *core.Effects) error {
			tx.SaveGroupState(id, []byte("garbage"))
			return tx.Err()
		}))
		bob = bob.reopen(t)
		bob.in(t, id, "it asks for keys", status(Returning))
		bob.in(t, id, "it is back", status(Joined))
		alice.say(t, id, "welcome back")
		bob.message(t, "welcome back")
	})
}
