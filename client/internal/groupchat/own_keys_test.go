package groupchat

import (
	"testing"

	"github.com/starling-swarm/starling/cluster/clustertest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// TestGroupWithOwnKeys: everything that a group can do, with keys that the nodes tell apart.
func TestGroupWithOwnKeys(t *testing.T) {
	testenv.Slow(t)
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		all := friends(t, m, 3)
		alice, bob, carol := all[0], all[1], all[2]
		id := alice.groupOf(t, "staff", OwnKeys).ID
		alice.say(t, id, "hello")
		alice.let(t, id, bob)
		alice.let(t, id, carol)
		if g := bob.in(t, id, "all are in", members(3)); g.Form != OwnKeys {
			t.Errorf("Bob's group is %q, want own-keys", g.Form)
		}
		bob.say(t, id, "hi")
		for _, d := range []*device{alice, carol} {
			d.message(t, "hi")
		}
		// A link asks the admins, as in any group but a public one.
		ok(t, "promote", alice.SetRole(patient(t), id, bob.id(), RoleAdmin))
		bob.in(t, id, "the role", func(g View) bool { return g.Role == RoleAdmin })
		ok(t, "remove", bob.Remove(patient(t), id, Remove, carol.id()))
		carol.in(t, id, "removed", status(Removed))
		alice.say(t, id, "among ourselves")
		bob.message(t, "among ourselves")
		bob.let(t, id, carol)
		carol.say(t, id, "back again")
		alice.message(t, "back again")
		carol.idle(t)
		carol.loseGroup(id)
		carol = carol.reopen(t)
		carol.in(t, id, "it is back", func(g View) bool { return g.Status == Joined && g.Role != "" })
		carol.say(t, id, "with new keys")
		for _, d := range []*device{alice, bob} {
			d.message(t, "with new keys")
		}
		ok(t, "leave", carol.Leave(patient(t), id))
		alice.in(t, id, "two remain", members(2))
		ok(t, "demote", bob.SetRole(patient(t), id, alice.id(), RoleMember))
		alice.in(t, id, "Alice is a member", func(g View) bool { return g.Role == RoleMember })
		alice.say(t, id, "no admin any more")
		bob.message(t, "no admin any more")
	})
}
