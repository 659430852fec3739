package groupchat

import (
	"crypto/hkdf"
	"crypto/sha256"
	"testing"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/cluster/clustertest"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// inEveryForm plays a story in a group of each form.
func inEveryForm(t *testing.T, story func(t *testing.T, m *clustertest.Mailboxes, form Form)) {
	for _, form := range []Form{Shared, OwnKeys, Public} {
		t.Run(string(form), func(t *testing.T) {
			play(t, func(t *testing.T, m *clustertest.Mailboxes) { story(t, m, form) })
		})
	}
}

func hasCome(id ident.AccountID, want member.Reach) func(View) bool {
	return func(g View) bool {
		for _, m := range g.Members {
			if m.Account == id {
				return m.Invitation == want
			}
		}
		return false
	}
}

func TestInviteeJoinsWithNoAdminOnline(t *testing.T) {
	inEveryForm(t, func(t *testing.T, m *clustertest.Mailboxes, form Form) {
		all := friends(t, m, 3)
		alice, bob, carol := all[0], all[1], all[2]
		bob.stop()
		carol.stop()
		id := alice.groupOf(t, "tea", form).ID
		alice.add(t, id, bob, carol)
		ok(t, "rekey", alice.Rekey(patient(t), id))
		alice.idle(t)
		alice.stop()
		bob = bob.reopen(t)
		bob.in(t, id, "in with no admin online", status(Joined))
		ok(t, "say", bob.sayAtOnce(patient(t), id, nil))
		bob.idle(t)
		bob.stop()
		carol = carol.reopen(t)
		carol.in(t, id, "two are in", func(g View) bool { return len(inside(g)) == 3 })
		alice = alice.reopen(t)
		g := alice.in(t, id, "all are in", members(3))
		for _, m := range g.Members {
			if (m.Invitation == member.ReachJoined) == (m.Account == alice.id()) {
				t.Errorf("got an invitation that is %q, want joined of all but Alice", m.Invitation)
			}
		}
	})
}

func TestInvitationsReportTheirProgress(t *testing.T) {
	testenv.Slow(t)
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		alice, bob, carol := create(t, m), create(t, m), create(t, m)
		alice.approve(t, bob.id())
		bob.stop()
		id := alice.group(t, "tea").ID
		alice.add(t, id, bob, carol)
		alice.in(t, id, "the cluster has Bob's", hasCome(bob.id(), member.ReachSent))
		carol.in(t, id, "invited by a stranger", status(Invited))
		ok(t, "decline", carol.Decline(patient(t), id))
		alice.in(t, id, "Carol declined", hasCome(carol.id(), member.ReachDeclined))
		bob = bob.reopen(t)
		bob.in(t, id, "invited by a stranger", status(Invited))

		alice.add(t, id, carol)
		carol.in(t, id, "invited again", status(Invited))
		ok(t, "accept", carol.Accept(patient(t), id))
		alice.in(t, id, "Carol is in", hasCome(carol.id(), member.ReachJoined))
	})
}

func TestWithdrawnInvitationOpensNothing(t *testing.T) {
	inEveryForm(t, func(t *testing.T, m *clustertest.Mailboxes, form Form) {
		all := friends(t, m, 2)
		alice, bob := all[0], all[1]
		bob.stop()
		id := alice.groupOf(t, "tea", form).ID
		alice.add(t, id, bob)
		alice.idle(t)
		ok(t, "withdraw", alice.Remove(patient(t), id, Remove, bob.id()))
		alice.idle(t)
		bob = bob.reopen(t)
		bob.in(t, id, "it cannot join", status(Removed))
		if g := alice.in(t, id, "there", status(Joined)); len(g.Members) != 1 || g.Generation != 2 {
			t.Errorf("got %d members in generation %d, want Alice alone in the second", len(g.Members),
				g.Generation)
		}
		alice.add(t, id, bob)
		bob.in(t, id, "in by the next", members(2))
	})
}

// TestGuestWhoseJoinDoesNotCountCannotWrite: the nodes let its key write before any member could look.
func TestGuestWhoseJoinDoesNotCountCannotWrite(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		alice, mallory := create(t, m), create(t, m)
		id := alice.groupOf(t, "tea", OwnKeys).ID
		alice.add(t, id, mallory)
		mallory.in(t, id, "invited by a stranger", status(Invited))
		var invitation, spare []byte
		ok(t, "look at the keys", mallory.core.View(func(tx *store.Tx) error {
			g, err := mallory.member.Get(tx, id)
			invitation = g.View.Offer.Secret
			return err
		}))
		ok(t, "look at the keys", alice.core.View(func(tx *store.Tx) error {
			g, err := alice.member.Get(tx, id)
			spare = g.State.Spare()
			return err
		}))
		all := spare[1+33+33+32+4:][:32] // docs/internals/formats/groups.md, sections 11.6 and 11.1: what members hold
		write, err := hkdf.Key(sha256.New, all, nil,
			"starling/v1/"+"group-write\x00"+string(id[:])+"\x00\x00\x00\x01", 32)
		ok(t, "derive the write key", err)
		spam := mallory.joinWithRubbish(patient(t), t, invitation, private.KeyOf([32]byte(write)))
		alice.in(t, id, "the join is in the log", func(g View) bool { return g.Commits == 3 })
		alice.idle(t)
		if err := spam.pretend(patient(t), mallory, 1); !isNoKey(err) {
			t.Errorf("a store with the key of a join that does not count: got %v, want to be refused", err)
		}
	})
}

// TestAccountThatJoinsDuringAWithdrawalIsRemoved: whichever the log has first.
func TestAccountThatJoinsDuringAWithdrawalIsRemoved(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		all, id := band(t, m, 2)
		alice, bob := all[0], all[1]
		ok(t, "withdraw", alice.core.Update(func(tx *store.Tx, _ *core.Effects) error {
			_, err := alice.member.QueuePending(tx, id, member.WantChange(groups.Change{Kind: groups.KindRevokeInvite,
				Accounts: []ident.AccountID{bob.id()}}))
			return err
		}))
		alice.member.Kick(id)
		bob.in(t, id, "removed", status(Removed))
	})
}

// TestRemovedAndAddedAgainWhileAway: whatever comes first, and with clocks that differ, on all devices.
func TestRemovedAndAddedAgainWhileAway(t *testing.T) {
	inEveryForm(t, func(t *testing.T, m *clustertest.Mailboxes, form Form) {
		all := friends(t, m, 3)
		alice, bob := all[0], all[1]
		id := alice.groupOf(t, "band", form).ID
		alice.add(t, id, all[1:]...)
		for _, d := range all {
			d.in(t, id, "all are members", members(3))
		}
		bob.stop()
		for range 2 {
			ok(t, "remove", alice.Remove(patient(t), id, Remove, bob.id()))
			alice.add(t, id, bob)
		}
		alice.idle(t)
		alice.stop()
		bob = bob.reopen(t)
		bob.in(t, id, "back", members(3))
		alice = alice.reopen(t)
		for _, d := range []*device{alice, bob, all[2]} {
			d.in(t, id, "Bob is back", members(3))
		}
		ok(t, "say", bob.sayAtOnce(patient(t), id, nil))
	})
}
