package groupchat

import (
	"bytes"
	"context"
	"crypto/rand"
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/inbox"
	"github.com/starling-swarm/starling/client/internal/membership"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/cluster/clustertest"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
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
		g, err := d.member.Get(tx, id)
		if err != nil {
			return err
		}
		g.State = nil
		d.member.SaveState(tx, g)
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

func TestMemberWithoutKeysLearnsOfItsRemoval(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		all, id := band(t, m, 2)
		alice, bob := all[0], all[1]
		bob.idle(t)
		bob.loseGroup(id)
		bob.stop()
		ok(t, "remove", alice.Remove(patient(t), id, Remove, bob.id()))
		bob = bob.reopen(t)
		bob.in(t, id, "the removal", status(Removed))
		bob = bob.reopen(t)
		time.Sleep(time.Second)
		if g, err := bob.View(t.Context(), id); err != nil || g.Status != Removed || g.Warning != "" {
			t.Errorf("after a restart: got %s, warning %q, %v, want removed", g.Status, g.Warning, err)
		}
		alice.let(t, id, bob)
	})
}

// An admin's device refuses a request that arrives between the two commits of a rejoin with earlier keys.
func TestWelcomeForEarlierKeysUndoesARefusal(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		all, id := band(t, m, 2)
		alice, bob := all[0], all[1]
		bob.idle(t)
		bob.loseGroup(id)
		ok(t, "ask", bob.core.Update(func(tx *store.Tx, fx *core.Effects) error {
			g, err := bob.member.Get(tx, id)
			if err != nil {
				return err
			}
			if _, err := bob.member.RejoinKeys(tx, g); err != nil {
				return err
			}
			return bob.member.Settle(tx, fx, g)
		}))
		answer := func(send func(*store.Tx, *member.Group, ident.AccountID) error) {
			ok(t, "answer", alice.core.Update(func(tx *store.Tx, _ *core.Effects) error {
				g, err := alice.member.Get(tx, id)
				if err != nil {
					return err
				}
				return send(tx, g, bob.id())
			}))
		}
		answer(func(tx *store.Tx, g *member.Group, to ident.AccountID) error {
			return alice.member.SendGroupControl(tx, to, &bodyv1.GroupReturn{GroupId: id[:], Ended: g.State.Member(to).Joined})
		})
		bob.in(t, id, "the refusal", status(Removed))
		answer(func(tx *store.Tx, g *member.Group, to ident.AccountID) error {
			return alice.member.SendGroupControl(tx, to, &bodyv1.GroupReturn{GroupId: id[:], Welcome: g.State.Welcome()})
		})
		bob.in(t, id, "it is back", status(Joined))
		alice.say(t, id, "welcome back")
		bob.message(t, "welcome back")
	})
}

// lateMail keeps a device from its own mailbox until open is closed.
type lateMail struct {
	core.Network
	own  ident.MailboxID
	open chan struct{}
}

func (n lateMail) Subscribe(ctx context.Context, mailbox ident.MailboxID, build func() []byte,
	sign core.SignFunc, take func(envelope.Envelope) error) error {
	if mailbox == n.own {
		select {
		case <-n.open:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return n.Network.Subscribe(ctx, mailbox, build, sign, take)
}

func TestOutdatedRejoinRequestIsIgnored(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		all, id := band(t, m, 3)
		alice, bob, carol := all[0], all[1], all[2]
		ok(t, "promote", alice.SetRole(patient(t), id, carol.id(), RoleAdmin))
		time.Sleep(time.Minute)
		own, open := carol.core.Mailbox, make(chan struct{})
		carol.cfg.wrap = func(n core.Network) core.Network { return lateMail{n, own, open} }
		carol = carol.reopen(t)
		bob.loseGroup(id)
		bob = bob.reopen(t)
		bob.in(t, id, "it is back", func(g View) bool { return g.Status == Joined && g.Role != "" })
		time.Sleep(time.Minute)
		ok(t, "remove", alice.Remove(patient(t), id, Remove, bob.id()))
		bob.in(t, id, "the removal", status(Removed))
		alice.let(t, id, bob)
		time.Sleep(time.Second) // until she has applied the removal, Carol also shows three members
		want := carol.in(t, id, "bob is in", members(3)).Commits
		close(open)
		time.Sleep(10 * time.Minute)
		if g, err := bob.View(t.Context(), id); err != nil || g.Status != Joined || g.Commits != want {
			t.Errorf("got %s after %d commits, %v, want joined after %d", g.Status, g.Commits, err, want)
		}
	})
}

// Mail that waits for its sender's certificates is applied after later mail.
func TestLateRejoinRequestDoesNotReplaceANewerOne(t *testing.T) {
	for name, hasKeys := range map[string]bool{"admin with keys": true, "admin that awaits its own": false} {
		t.Run(name, func(t *testing.T) {
			play(t, func(t *testing.T, m *clustertest.Mailboxes) {
				all, id := band(t, m, 2)
				alice, bob := all[0], all[1]
				requestAt := func(at time.Time) *inbox.Mail {
					keys, err := groups.NewKeys(rand.Reader)
					ok(t, "make keys", err)
					credential, err := bob.member.Credential(id, keys.SignPublic())
					ok(t, "vouch", err)
					request := &bodyv1.GroupReturn{GroupId: id[:], Request: groups.NewReturn(id, bob.id(), keys, credential)}
					return &inbox.Mail{
						Incoming: &account.Incoming{Sender: bob.id()},
						Body:     &bodyv1.Body{Kind: &bodyv1.Body_GroupReturn{GroupReturn: request}},
						Envelope: envelope.Envelope{StoredAt: unixms.Of(at)},
					}
				}
				older, newer := requestAt(time.Now().Add(-time.Second)), requestAt(time.Now())
				var stored []store.GroupAsk
				ok(t, "apply the requests", alice.core.Update(func(tx *store.Tx, fx *core.Effects) error {
					g, err := alice.member.Get(tx, id)
					if err != nil {
						return err
					}
					if !hasKeys {
						g.State = nil
						g.View.Status = membership.Returning
					}
					for _, mail := range []*inbox.Mail{newer, older} {
						if _, err := alice.admin.ApplyReturnRequest(tx, fx, g, mail); err != nil {
							return err
						}
					}
					stored = tx.GroupAsks(id)
					return tx.Err()
				}))
				stored = slices.DeleteFunc(stored, func(ask store.GroupAsk) bool { return ask.Kind != member.AskReturn })
				if len(stored) != 1 || !bytes.Equal(stored[0].Body, newer.Body.GetGroupReturn().GetRequest()) {
					t.Errorf("got %d requests or the older one, want only the newer one", len(stored))
				}
			})
		})
	}
}

func TestRemovalFollowsARejoinThatOvertakesIt(t *testing.T) {
	for name, c := range map[string]struct{ readmitted, banned bool }{
		"after the addition":  {readmitted: true},
		"before the addition": {banned: true},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, func(t *testing.T, m *clustertest.Mailboxes) {
				all, id := band(t, m, 2)
				alice, bob := all[0], all[1]
				keys, err := groups.NewKeys(rand.Reader)
				ok(t, "make keys", err)
				credential, err := bob.member.Credential(id, keys.SignPublic())
				ok(t, "vouch", err)
				request := groups.NewReturn(id, bob.id(), keys, credential)
				out, in, err := alice.state(t, id).OpenReturn(bob.id(), request)
				ok(t, "open request", err)
				removal := groups.Change{Kind: groups.KindRemove, Targets: out.Targets}
				if c.readmitted {
					alice.commitAll(t, id, out, in, removal)
				} else {
					alice.commitAll(t, id, out, removal)
				}
				g, err := alice.View(t.Context(), id)
				ok(t, "view", err)
				if banned := len(g.Banned) > 0; len(g.Members) != 1 || banned != c.banned {
					t.Errorf("got %d members and a ban %t, want 1 and %t", len(g.Members), banned, c.banned)
				}
			})
		})
	}
}
