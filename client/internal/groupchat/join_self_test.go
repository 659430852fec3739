package groupchat

import (
	"context"
	"crypto/ed25519"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/cluster/clustertest"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestLinkOfAPublicGroupNeedsNoAdmin(t *testing.T) {
	testenv.Slow(t)
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		alice := create(t, m)
		bob := create(t, m)
		carol := create(t, m)
		id, link := alice.open(t, "open evening", 5)
		alice.stop()
		bob.walkIn(t, link)
		bob.say(t, id, "anybody here?")
		carol.walkIn(t, link)
		carol.in(t, id, "three are members", members(3))
		carol.say(t, id, "I am")
		bob.message(t, "I am")
		alice = alice.reopen(t)
		got := alice.in(t, id, "three are members", members(3))
		if len(got.Links) != 1 || got.Links[0].Uses != 3 {
			t.Errorf("got links %+v, want one with three uses left", got.Links)
		}
		alice.message(t, "I am")
		alice.say(t, id, "welcome")
		for _, d := range []*device{bob, carol} {
			d.message(t, "welcome")
		}
		for _, id := range []ident.AccountID{bob.id(), carol.id()} {
			if told := alice.told(t, got.ID, id); told[conv.NoticeJoined] != 1 ||
				told[conv.NoticeAdded] != 0 {
				t.Errorf("Alice was told %v, want one who joined", told)
			}
		}
		// What an admin gives them reaches them as it does everybody: a role, and a generation.
		ok(t, "promote", alice.SetRole(patient(t), id, bob.id(), RoleAdmin))
		bob.in(t, id, "the role", func(g View) bool { return g.Role == RoleAdmin })
		ok(t, "rekey", bob.Rekey(patient(t), id))
		carol.say(t, id, "new keys")
		alice.message(t, "new keys")
	})
}

// TestSelfJoinSharesTheHistoryOfItsLink: as an admin who adds somebody.
func TestSelfJoinSharesTheHistoryOfItsLink(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		alice := create(t, m)
		id := alice.groupOf(t, "open evening", Public).ID
		alice.say(t, id, "before")
		withHistory := alice.link(t, id, 1, 1)
		links := []Link{alice.link(t, id, 1, 0), withHistory} // the link without history starts a generation
		for days, name := range []string{"Bob", "Carol"} {
			d := create(t, m)
			d.walkIn(t, links[days])
			alice.in(t, id, name+" is in", members(2+days))
			alice.say(t, id, "after "+name)
			if days > 0 {
				d.message(t, "before")
			}
			d.message(t, "after "+name)
			if had := slices.Contains(d.said(t, id), "before"); had != (days > 0) {
				t.Errorf("%s, with %d days: has what was said before %t", name, days, had)
			}
		}
	})
}

// TestManyAccountsSelfJoinAtOnce, while generations begin.
func TestManyAccountsSelfJoinAtOnce(t *testing.T) {
	testenv.Slow(t)
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		alice := create(t, m)
		id, link := alice.open(t, "open evening", 10)
		var all []*device
		for range 3 {
			all = append(all, create(t, m))
		}
		done := make(chan error, len(all))
		for _, d := range all {
			go func() {
				_, err := d.JoinLink(patient(t), link.Link)
				done <- err
			}()
		}
		for range 2 {
			ok(t, "rekey", alice.Rekey(patient(t), id))
		}
		for range all {
			ok(t, "join", <-done)
		}
		for _, d := range append(all, alice) {
			d.in(t, id, "all are in", func(g View) bool { return len(inside(g)) == 4 && g.Generation == 3 })
		}
		all[0].say(t, id, "crowded")
		for _, d := range append(all[1:], alice) {
			d.message(t, "crowded")
		}
	})
}

// TestRemovedSpammerIsRefusedByTheNodes: the others need not change a thing, and its link does not help it.
func TestRemovedSpammerIsRefusedByTheNodes(t *testing.T) {
	for _, form := range []Form{OwnKeys, Public} {
		t.Run(string(form), func(t *testing.T) {
			play(t, func(t *testing.T, m *clustertest.Mailboxes) {
				all := friends(t, m, 3)
				alice, bob, mallory := all[0], all[1], all[2]
				id := alice.groupOf(t, "open evening", form).ID
				link := alice.link(t, id, 10, 0)
				for _, d := range []*device{bob, mallory} {
					d.join(t, link)
					d.in(t, id, "joined", status(Joined))
				}
				alice.in(t, id, "three are members", members(3))
				invitation, err := mallory.linkInvitation(patient(t), link.Link)
				ok(t, "look at the link", err)
				spam := mallory.spam(t, id)
				ok(t, "spam as a member", spam.store(patient(t), bob))
				spam = mallory.spam(t, id)
				ok(t, "remove", alice.Remove(patient(t), id, Remove, mallory.id()))
				for _, generation := range []ident.GroupGeneration{1, 2} {
					if err := spam.pretend(patient(t), bob, generation); !isNoKey(err) {
						t.Errorf("a store by who was removed: got %v, want to be refused", err)
					}
				}
				bob.say(t, id, "quiet again")
				alice.message(t, "quiet again")
				mallory.in(t, id, "removed", status(Removed))
				if _, err := mallory.JoinLink(patient(t), link.Link); !errors.Is(err, fault.Denied) ||
					!strings.Contains(err.Error(), "older than the removal") {
					t.Errorf("the link lets back in who was removed: got %v, want denied", err)
				}
				ok(t, "close the link", alice.RevokeLink(patient(t), id, link.Serial))
				if form != Public {
					return
				}
				if g := bob.in(t, id, "the link is closed",
					func(g View) bool { return len(g.Links) == 0 && g.Generation == 3 }); g.Status != Joined {
					t.Errorf("Bob is %s, want a member", g.Status)
				}
				// Under another name, with what the link led to.
				eve := create(t, m)
				if g, err := eve.joinWith(patient(t), invitation); !errors.Is(err, fault.Denied) {
					t.Errorf("a closed link: got %+v, %v, want denied", g.Status, err)
				}
			})
		})
	}
}

func TestBannedAccountIsRefusedAtSelfJoin(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		alice := create(t, m)
		bob := create(t, m)
		id, old := alice.open(t, "open evening", 5)
		bob.walkIn(t, old)
		alice.in(t, id, "Bob is in", members(2))
		ok(t, "ban", alice.Remove(patient(t), id, Ban, bob.id()))
		bob.in(t, id, "removed", status(Removed))
		link := alice.link(t, id, 5, 0)
		g, err := bob.JoinLink(patient(t), link.Link)
		if !errors.Is(err, fault.Denied) || !strings.Contains(err.Error(), "banned") ||
			g.Status != Removed || !strings.Contains(g.Cause, "banned") {
			t.Fatalf("got %s with cause %q, pending %+v, %v, want to be told of the ban", g.Status,
				g.Cause, g.Pending, err)
		}
		bob.isTold(t, "banned")
		// A link from before the ban would not let him in anyway: the reason is the ban all the same.
		if g, err = bob.JoinLink(patient(t), old.Link); !errors.Is(err, fault.Denied) ||
			g.Status != Removed || g.Cause != "the account is banned" {
			t.Fatalf("an old link: got %s with cause %q, %v, want to be told of the ban", g.Status,
				g.Cause, err)
		}
		// Whoever may again comes in by the same link.
		alice.add(t, id, bob)
		g, err = bob.JoinLink(patient(t), link.Link)
		ok(t, "join", err)
		if g.Status != Joined {
			t.Errorf("got %s, want joined", g.Status)
		}
	})
}

// TestLinkToAGroupThatIsNotThere: whoever follows it is told, and waits for nothing.
func TestLinkToAGroupThatIsNotThere(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		alice := create(t, m)
		bob := create(t, m)
		_, link := alice.open(t, "open evening", 5)
		invitation, err := bob.linkInvitation(patient(t), link.Link)
		ok(t, "look at the link", err)
		key, _, err := ed25519.GenerateKey(nil)
		ok(t, "make up a group", err)
		copy(invitation[2:], key) // after the version and the type
		if g, err := bob.joinWith(patient(t), invitation); !errors.Is(err, fault.Denied) ||
			g.Status != Removed || !strings.Contains(g.Cause, "no such group") {
			t.Errorf("got %s with cause %q, %v, want to be told that there is no such group",
				g.Status, g.Cause, err)
		}
	})
}

// TestJoinThatMembersDoNotTakeIsRevoked: nodes cannot read a join, so they apply the key of whoever has the
// link.
func TestJoinThatMembersDoNotTakeIsRevoked(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		alice := create(t, m)
		bob := create(t, m)
		mallory := create(t, m)
		id, link := alice.open(t, "open evening", 5)
		bob.walkIn(t, link)
		alice.in(t, id, "Bob is in", members(2))
		alice.stop()
		invitation, err := mallory.linkInvitation(patient(t), link.Link)
		ok(t, "look at the link", err)
		spam := mallory.joinWithRubbish(patient(t), t, invitation)
		ok(t, "spam with the key that came with it", spam.store(patient(t), mallory))
		bob.say(t, id, "is that noise?") // it is no member's, and shown to nobody
		alice = alice.reopen(t)
		alice.message(t, "is that noise?")
		alice.idle(t)
		if err := spam.pretend(patient(t), mallory, 1); !isNoKey(err) {
			t.Errorf("a store with the key of a join that does not count: got %v, want to be refused", err)
		}
		if g := bob.in(t, id, "all goes on", members(2)); g.Warning != "" {
			t.Errorf("Bob is warned: %s", g.Warning)
		}
	})
}

func TestPublicGroupHasEightLinksAtOnce(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		alice := create(t, m)
		id, first := alice.open(t, "open evening", 1)
		for range 7 {
			alice.link(t, id, 1, 0)
		}
		if _, err := alice.MakeLink(patient(t), id, time.Now().Add(time.Hour), 1, 0); !errors.Is(err,
			fault.Limited) || !strings.Contains(err.Error(), "close one") {
			t.Errorf("a ninth link: got %v, want limited and what to do", err)
		}
		ok(t, "close", alice.RevokeLink(patient(t), id, first.Serial))
		_, err := alice.MakeLink(patient(t), id, time.Now().Add(time.Hour), 1, 0)
		ok(t, "another link", err)
	})
}

// TestJoinSurvivesDeathAfterItsCommit kills the process when the nodes have the commit, and it has not heard
// of it.
func TestJoinSurvivesDeathAfterItsCommit(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		alice := create(t, m)
		id, link := alice.open(t, "open evening", 1) // its only use is the one that dies
		reached := make(chan struct{})
		var dead atomic.Bool
		cfg := configure(t, m)
		cfg.pace.CommitHook = func(ctx context.Context, at string) {
			if at == "stored" && !dead.Swap(true) {
				close(reached)
				<-ctx.Done()
			}
		}
		bob := createWith(t, cfg)
		go bob.JoinLink(t.Context(), link.Link) //nolint:errcheck // it dies
		select {
		case <-reached:
		case <-patient(t).Done():
			t.Fatal("no commit went out")
		}
		bob.kill()
		// The link is used up, and a generation begins, before he is back.
		alice.in(t, id, "Bob is in", members(2))
		ok(t, "rekey", alice.Rekey(patient(t), id))
		bob = bob.reopen(t)
		bob.in(t, id, "joined", members(2))
		bob.say(t, id, "made it")
		alice.message(t, "made it")
		if told := alice.told(t, id, bob.id()); told[conv.NoticeJoined] != 1 {
			t.Errorf("Alice was told %v, want one join", told)
		}
	})
}

// TestDeclinedJoinIsUndone declines when the nodes have the commit, and the device has not heard of it.
func TestDeclinedJoinIsUndone(t *testing.T) {
	for name, dies := range map[string]bool{"at once": false, "after its death": true} {
		t.Run(name, func(t *testing.T) {
			play(t, func(t *testing.T, m *clustertest.Mailboxes) {
				alice := create(t, m)
				id, link := alice.open(t, "open evening", 5)
				var bob *device
				var once atomic.Bool
				declined := make(chan error, 1)
				cfg := configure(t, m)
				cfg.pace.CommitHook = func(ctx context.Context, at string) {
					if at == "stored" && !once.Swap(true) {
						declined <- bob.Decline(ctx, id)
						if dies {
							<-ctx.Done()
						}
					}
				}
				bob = createWith(t, cfg)
				go bob.JoinLink(t.Context(), link.Link) //nolint:errcheck // it depends on when it looks
				ok(t, "decline", <-declined)
				if dies {
					bob.kill()
					bob = bob.reopen(t)
				}
				bob.in(t, id, "left", status(Left))
				alice.in(t, id, "Bob came and has gone", func(g View) bool {
					return g.Commits == 4 &&
						len(g.Members) == 1
				})
				if told := alice.told(t, id, bob.id()); told[conv.NoticeJoined] != 1 {
					t.Errorf("Alice was told %v, want one join", told)
				}
			})
		})
	}
}

// joins reports whether a request brings a commit into a log.
func joins(r *envelope.Request) bool {
	put, ok := r.Ops[0].(envelope.Store)
	return ok && put.Namespace == envelope.GroupLog
}

func TestClosedSelfJoinFallsBackToARequest(t *testing.T) {
	testenv.Slow(t)
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		alice := create(t, m)
		id, link := alice.open(t, "open evening", 5)
		alice.stop()
		var shut atomic.Bool
		shut.Store(true)
		come := func() *device {
			d, net := refused(t, m)
			net.refuse(func(r *envelope.Request) error { // as when too many came within one generation
				if shut.Load() && joins(r) {
					return fault.New(fault.Limited, "append commit", "1024 joined in this generation")
				}
				return nil
			})
			g, err := d.JoinLink(patient(t), link.Link)
			ok(t, "join", err)
			if g.Status != Waiting || len(g.Pending) != 1 || g.Pending[0].Kind != "join" ||
				!g.Pending[0].Held || !strings.Contains(g.Pending[0].Cause, "1024") {
				t.Fatalf("got %s, pending %+v, want to wait for an admin, and why", g.Status, g.Pending)
			}
			return d
		}
		bob, carol := come(), come()
		// Whoever tries the link again finds it open.
		shut.Store(false)
		carol.walkIn(t, link)
		alice = alice.reopen(t)
		for _, d := range []*device{alice, bob, carol} {
			d.in(t, id, "all are in", members(3))
		}
		bob.say(t, id, "thanks")
		alice.message(t, "thanks")
	})
}
