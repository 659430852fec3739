package groupchat

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/membership"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/cluster/clustertest"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestAcceptedContactJoinsAtOnce(t *testing.T) {
	testenv.Slow(t)
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		all, id := band(t, m, 3)
		alice, bob := all[0], all[1]
		g := bob.in(t, id, "joined", status(Joined))
		if g.Name != "band" || g.Role != RoleMember || len(g.Members) != 3 {
			t.Errorf("Bob has %+v, want the band with three members", g)
		}
		ok(t, "rename", alice.SetInfo(patient(t), id, Info{Name: new("orchestra")}))
		for _, d := range all {
			d.in(t, id, "it is renamed", func(g View) bool { return g.Name == "orchestra" })
		}
		for _, d := range all {
			d.idle(t)
		}
	})
}

func TestRemovedMemberIsOutAndCanComeBack(t *testing.T) {
	testenv.Slow(t)
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		all, id := band(t, m, 3)
		alice, bob, carol := all[0], all[1], all[2]
		key := bob.readKey(id)
		ok(t, "read as a member", bob.readGroup(patient(t), id, key))
		ok(t, "remove", alice.Remove(patient(t), id, Remove, bob.id()))
		bob.in(t, id, "removed", status(Removed))
		if err := bob.readGroup(patient(t), id, key); !errors.Is(err, fault.Stale) {
			t.Errorf("read after the removal: got %v, want stale", err)
		}
		if bob.hasKeys(id) {
			t.Error("who was removed has keys of the group on its disk")
		}
		if g := carol.in(t, id, "two remain", members(2)); g.Generation != 2 {
			t.Errorf("generation is %d after a removal, want 2", g.Generation)
		}
		alice.add(t, id, bob)
		for _, d := range all {
			d.in(t, id, "Bob is back", members(3))
		}
	})
}

func TestLeavingIsFinishedByAnAdmin(t *testing.T) {
	testenv.Slow(t)
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		all, id := band(t, m, 3)
		alice, bob, carol := all[0], all[1], all[2]
		if err := alice.Leave(patient(t), id); err == nil {
			t.Errorf("the last admin left")
		}
		ok(t, "leave", bob.Leave(patient(t), id))
		bob.in(t, id, "left", status(Left))
		for _, d := range []*device{alice, carol} {
			d.in(t, id, "two remain", members(2))
		}
	})
}

func TestTwoAdminsAtOnceConverge(t *testing.T) {
	testenv.Slow(t)
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		all, id := band(t, m, 4)
		alice, bob, carol := all[0], all[1], all[2]
		ok(t, "promote", alice.SetRole(patient(t), id, bob.id(), RoleAdmin))
		bob.in(t, id, "Bob is an admin", func(g View) bool { return g.Role == RoleAdmin })
		done := make(chan error, 3)
		go func() { done <- alice.Remove(patient(t), id, Remove, carol.id()) }()
		go func() { done <- bob.Rekey(patient(t), id) }()
		go func() {
			done <- bob.SetInfo(patient(t), id,
				Info{Description: new("two admins")})
		}()
		for range 3 {
			ok(t, "change", <-done)
		}
		carol.in(t, id, "removed", status(Removed))
		for _, d := range []*device{alice, bob, all[3]} {
			g := d.in(t, id, "all is in the log", func(g View) bool {
				return len(inside(g)) == 3 && g.Description == "two admins"
			})
			if g.Generation != 2 && g.Generation != 3 {
				// a removal that comes first is the new generation that was wanted
				t.Errorf("generation %d, want 2 or 3", g.Generation)
			}
			if slices.Contains(inside(g), carol.id()) {
				t.Errorf("Carol is a member still")
			}
		}
	})
}

func TestOldAdminIsDemotedByTheNewOne(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		all, id := band(t, m, 2)
		alice, bob := all[0], all[1]
		ok(t, "promote", alice.SetRole(patient(t), id, bob.id(), RoleAdmin))
		bob.in(t, id, "Bob is an admin", func(g View) bool { return g.Role == RoleAdmin })
		ok(t, "demote", bob.SetRole(patient(t), id, alice.id(), RoleMember))
		alice.in(t, id, "Alice is a member", func(g View) bool { return g.Role == RoleMember })
		if err := alice.Rekey(patient(t), id); err == nil {
			t.Errorf("an admin of the past changed the group")
		}
		ok(t, "disband", bob.Disband(patient(t), id))
		alice.in(t, id, "disbanded", status(Disbanded))
	})
}

func TestLinkLetsStrangersIn(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		alice := create(t, m)
		bob := create(t, m)
		carol := create(t, m)
		g := alice.group(t, "open evening")
		link := alice.link(t, g.ID, 2, 0)
		for _, d := range []*device{bob, carol} {
			w, err := d.JoinLink(patient(t), link.Link)
			ok(t, "join", err)
			if w.ID != g.ID {
				t.Fatalf("joined %s, want %s", w.ID, g.ID)
			}
			d.in(t, g.ID, "joined", status(Joined))
			if d == bob {
				again, err := bob.JoinLink(patient(t), link.Link)
				ok(t, "join again", err)
				if again.Status != Joined {
					t.Errorf("joining again made the group %s", again.Status)
				}
			}
		}
		got := alice.in(t, g.ID, "three are members", members(3))
		if len(got.Links) != 0 {
			t.Errorf("the link has uses left: %+v", got.Links)
		}
	})
}

func TestInvitationOfAStrangerWaits(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		alice := create(t, m)
		bob := create(t, m)
		first, second := alice.group(t, "first"), alice.group(t, "second")
		alice.add(t, first.ID, bob)
		alice.add(t, second.ID, bob)
		for _, id := range []ident.GroupID{first.ID, second.ID} {
			g := bob.in(t, id, "invited", status(Invited))
			if g.Invitation == nil || g.Invitation.From != alice.id() {
				t.Errorf("got %+v, want an invitation from Alice", g)
			}
		}
		ok(t, "accept", bob.Accept(patient(t), first.ID))
		ok(t, "decline", bob.Decline(patient(t), second.ID))
		bob.in(t, first.ID, "joined", status(Joined))
		if all, err := bob.All(patient(t)); err != nil || len(all) != 1 {
			t.Errorf("got %d groups, %v, want one", len(all), err)
		}
	})
}

// TestGroupChangeSurvivesDeathAroundItsCommit kills the admin's process when slots are staged and their
// commit is not stored yet, and when it is stored and the process has not heard of it.
func TestGroupChangeSurvivesDeathAroundItsCommit(t *testing.T) {
	for _, point := range []string{"staged", "stored"} {
		t.Run(point, func(t *testing.T) {
			play(t, func(t *testing.T, m *clustertest.Mailboxes) {
				var armed atomic.Bool
				reached := make(chan struct{})
				cfg := configure(t, m)
				cfg.pace.CommitHook = func(ctx context.Context, at string) {
					if at == point && armed.Swap(false) {
						close(reached)
						<-ctx.Done()
					}
				}
				alice := createWith(t, cfg)
				bob := create(t, m)
				bob.approve(t, alice.id())
				g := alice.group(t, "band")
				alice.add(t, g.ID, bob)
				bob.in(t, g.ID, "joined", members(2))
				alice.in(t, g.ID, "Bob joined", members(2))
				armed.Store(true)
				go alice.Remove(t.Context(), g.ID, Remove, bob.id()) //nolint:errcheck // it dies
				select {
				case <-reached:
				case <-patient(t).Done():
					t.Fatal("no commit went out")
				}
				alice.kill()
				alice = alice.reopen(t)
				bob.in(t, g.ID, "removed", status(Removed))
				got := alice.in(t, g.ID, "Bob is out", func(g View) bool {
					return len(inside(g)) == 1 &&
						len(g.Pending) == 0
				})
				if got.Generation != 2 {
					t.Errorf("generation %d, want 2: the removal came about once", got.Generation)
				}
			})
		})
	}
}

// TestKickedAndInvitedWhileAwayComesBack: the invitation overtakes the commits, which a device that was away
// has not seen.
func TestKickedAndInvitedWhileAwayComesBack(t *testing.T) {
	testenv.Slow(t)
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		all, id := band(t, m, 3)
		alice, bob := all[0], all[1]
		bob.stop()
		for range 2 {
			ok(t, "remove", alice.Remove(patient(t), id, Remove, bob.id()))
			alice.add(t, id, bob)
		}
		alice.idle(t)
		bob = bob.reopen(t)
		for _, d := range []*device{alice, bob, all[2]} {
			d.in(t, id, "Bob is back", members(3))
		}
		ok(t, "say", bob.sayAtOnce(patient(t), id, nil))
	})
}

// A device whose nodes are slow to answer may be sure of a removal only when the account is back.
func TestLateNewsOfARemovalDoesNotEndTheNextStay(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		all, id := band(t, m, 2)
		alice, bob := all[0], all[1]
		box, err := bob.member.Mailbox(id)
		ok(t, "mailbox", err)
		slow := &worker{Mailbox: box, c: bob.Groups}
		old, err := slow.Plan(slow.MemberSubscription)
		ok(t, "keys", err)
		ok(t, "remove", alice.Remove(patient(t), id, Remove, bob.id()))
		bob.in(t, id, "removed", status(Removed))
		log, err := slow.FetchLog(patient(t), member.SeedKey{Seed: old.Key}, 0, 0)
		ok(t, "read log", err)
		alice.add(t, id, bob)
		bob.in(t, id, "Bob is back", status(Joined))
		ok(t, "end", slow.end(log[len(log)-1], membership.TermRemoved))
		ok(t, "say", bob.sayAtOnce(patient(t), id, nil))
	})
}

func TestBannedAccountCannotRejoin(t *testing.T) {
	testenv.Slow(t)
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		all, id := band(t, m, 2)
		alice, bob := all[0], all[1]
		link := alice.link(t, id, 5, 0)
		ok(t, "ban", alice.Remove(patient(t), id, Ban, bob.id()))
		bob.in(t, id, "removed", status(Removed))
		if _, err := bob.JoinLink(patient(t), link.Link); err == nil {
			t.Error("an invitation from before the removal was taken")
		}
		carol := create(t, m)
		carol.join(t, link)
		alice.in(t, id, "Carol is in", members(2))
		alice.add(t, id, bob)
		bob.in(t, id, "Bob is allowed again", members(3))
	})
}

func TestRepeatedInvitationsChangeNothing(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		all, id := band(t, m, 2)
		alice, bob := all[0], all[1]
		alice.link(t, id, 5, 0)
		before := bob.in(t, id, "Bob knows", func(g View) bool { return len(g.Links) == 1 })
		for range 2 {
			ok(t, "invite again", alice.repeatInvitation(patient(t), id, bob.id()))
		}
		alice.idle(t)
		bob.sync(t)
		bob.idle(t)
		after := bob.in(t, id, "still a member", status(Joined))
		if after.Commits != before.Commits || len(after.Members) != 2 {
			t.Errorf("got %d commits and %d members, want %d and 2", after.Commits,
				len(after.Members), before.Commits)
		}
		// Once he is removed, what he was sent before is too old.
		ok(t, "remove", alice.Remove(patient(t), id, Remove, bob.id()))
		bob.in(t, id, "removed", status(Removed))
		bob.sync(t)
		if g, err := bob.View(patient(t), id); err != nil || g.Status != Removed {
			t.Errorf("got %s, %v after a late look at old invitations, want removed", g.Status, err)
		}
	})
}

// readKey returns the seed of the key that reads a group's mailbox now.
func (d *device) readKey(id ident.GroupID) (seed private.Key) {
	d.core.View(func(tx *store.Tx) error {
		if g, err := d.member.Get(tx, id); err == nil {
			seed = g.State.ReadKey()
		}
		return nil
	})
	return seed
}

// readGroup tries to read messages with a key.
func (d *device) readGroup(ctx context.Context, id ident.GroupID, seed private.Key) error {
	_, _, err := d.member.Request(ctx, id, member.SeedKey{Seed: seed},
		envelope.Retrieve{Namespaces: []envelope.Namespace{envelope.GroupMail}})
	return err
}

// hasKeys reports whether any secret of a group is in the store.
func (d *device) hasKeys(id ident.GroupID) (has bool) {
	d.core.View(func(tx *store.Tx) error {
		has = tx.GroupState(id) != nil
		if g, err := d.member.Get(tx, id); err == nil {
			for _, a := range g.Record.Attempts {
				has = has || a.Keys != nil || a.Invitation.Secret != nil
			}
		}
		return nil
	})
	return has
}

// repeatInvitation sends what the links of a group hold to an account, as an invitation.
func (d *device) repeatInvitation(ctx context.Context, id ident.GroupID, to ident.AccountID) error {
	err := d.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		g, err := d.member.Get(tx, id)
		if err != nil {
			return err
		}
		for _, i := range g.State.Invites() {
			for _, l := range tx.GroupLinks(id) {
				if l.Serial != i.Serial {
					continue
				}
				in, err := g.State.Invitation(i.Serial, l.Seed)
				if err != nil {
					return err
				}
				if err := d.sendInvitation(tx, fx, to, in); err != nil {
					return err
				}
			}
		}
		return nil
	})
	return err
}
