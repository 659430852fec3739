package groupchat

import (
	"crypto/rand"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/client/internal/succession"
	"github.com/starling-swarm/starling/cluster/clustertest"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/internal/unixms"
)

// backdating is a swarm of three, of which one node says that the newest commits are as old as the first.
type backdating struct {
	liar
	node atomic.Int32
}

func (b *backdating) Elsewhere(ident.MailboxID, ...ident.NodeID) { b.node.Add(1) }

func (b *backdating) start(mailbox ident.MailboxID, to unixms.Time) {
	backdate := func(e envelope.Envelope) (envelope.Envelope, bool) {
		if e.Namespace == envelope.GroupLog {
			e.StoredAt = to
		}
		return e, true
	}
	b.tell(mailbox, backdate, func(e envelope.Envelope) (envelope.Envelope, bool) {
		if b.node.Load()%3 == 0 {
			return backdate(e)
		}
		return e, true
	})
}

// seize does what completes a take-over, without checking anything.
func (d *device) seize(t *testing.T, id ident.GroupID) ident.GroupID {
	t.Helper()
	old := d.state(t, id)
	genesis, err := groups.NewGenesis(rand.Reader)
	ok(t, "make key", err)
	successor, now := genesis.Group(), d.core.NowMS()
	ok(t, "link", d.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		return errors.Join(d.core.Docs(tx).Set(now, devicesync.GroupSuccessor, string(id[:]), successor[:]),
			d.core.Docs(tx).Set(now, devicesync.GroupPredecessor, string(successor[:]), id[:]), d.core.SaveDocuments(tx))
	}))
	var others []ident.AccountID
	for _, m := range old.Members() {
		if m.Account != d.id() {
			others = append(others, m.Account)
		}
	}
	invitations, err := d.admin.WantInvitations(member.MaxHistory, others)
	ok(t, "invite", err)
	ok(t, "create", d.admin.Found(patient(t), genesis, old.Info(), old.Form(), func(tx *store.Tx, _ *core.Effects, g *member.Group) error {
		_, err := d.member.QueuePending(tx, g.ID, invitations[0])
		return err
	}))
	return genesis.Group()
}

// pass stops the devices for a time, and starts them again.
func pass(t *testing.T, d time.Duration, devices ...**device) {
	t.Helper()
	for _, p := range devices {
		(*p).stop()
	}
	time.Sleep(d)
	for _, p := range devices {
		*p = (*p).reopen(t)
		synctest.Wait()
		(*p).sync(t)
	}
}

// Mallory runs a client that checks nothing.
func TestOnlyAnAbandonedGroupIsTakenOver(t *testing.T) {
	testenv.Slow(t)
	for name, c := range map[string]struct {
		active, lies, silent, early, keyless bool
		follows                              bool
	}{
		"the admin is gone":                        {follows: true},
		"the admin is gone, and a node lies":       {lies: true, follows: true},
		"the admin is gone, and Bob has no keys":   {keyless: true, follows: true},
		"the admin is active":                      {active: true},
		"the admin is active, and a node lies":     {active: true, lies: true},
		"the admin is active, and Bob has no keys": {active: true, lies: true, keyless: true},
		"there was no announcement":                {silent: true},
		"the seven days have not passed":           {early: true},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, func(t *testing.T, m *clustertest.Mailboxes) {
				net, cfg := new(backdating), configure(t, m)
				cfg.wrap = func(inner core.Network) core.Network {
					net.Network = inner
					return net
				}
				alice, bob, mallory := create(t, m), createWith(t, cfg), create(t, m)
				approve(t, alice, bob)
				approve(t, alice, mallory)
				approve(t, bob, mallory)
				id := alice.group(t, "family").ID
				alice.let(t, id, bob)
				alice.let(t, id, mallory)
				bob.in(t, id, "all are in", members(3))
				alice.stop()
				if c.lies {
					net.start(bob.member.Running(id).ID, bob.core.NowMS())
				}
				pass(t, 61*member.Day, &bob, &mallory)
				if c.active {
					alice = alice.reopen(t)
					ok(t, "rekey", alice.Rekey(patient(t), id))
					alice.stop()
					mallory.sync(t)
				}
				if !c.silent {
					ok(t, "claim", mallory.core.Update(func(tx *store.Tx, fx *core.Effects) error {
						g, err := mallory.member.Get(tx, id)
						if err == nil {
							_, err = mallory.Groups.messages.QueueText(tx, fx, g, conv.Outgoing{ID: ident.MessageID{1}, Text: "mine"}, true)
						}
						return err
					}))
					bob.message(t, "mine")
				}
				wait := succession.Notice + time.Minute
				if c.early {
					wait -= time.Hour
				}
				if c.keyless {
					bob.loseGroup(id)
				}
				pass(t, wait, &bob, &mallory)
				bob.publishDays(t)

				successor := mallory.seize(t, id)
				bob.in(t, successor, "Bob has joined the new group", status(Joined))
				g, err := bob.View(t.Context(), id)
				ok(t, "view", err)
				all, err := bob.All(t.Context())
				ok(t, "list", err)
				if follows := !isMember(alice.id())(g) && g.Status == Joined; follows != c.follows || follows != (len(all) == 1) {
					t.Errorf("got %d groups, the first with %+v, want Bob to follow: %t", len(all), g.Members, c.follows)
				}
			})
		})
	}
}

func TestTakeOverIsRefused(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		all, id := band(t, m, 2)
		alice, bob := all[0], all[1]
		public, link := alice.open(t, "club", 1)
		bob.walkIn(t, link)
		if err := alice.TakeOver(patient(t), id); !errors.Is(err, fault.Exists) {
			t.Errorf("by an admin: got %v, want exists", err)
		}
		alice.stop()
		pass(t, 59*member.Day, &bob)
		if err := bob.TakeOver(patient(t), id); !errors.Is(err, fault.Denied) {
			t.Errorf("after 59 days: got %v, want denied", err)
		}
		// A device of an earlier release has not watched the admins.
		ok(t, "forget", bob.core.Update(func(tx *store.Tx, _ *core.Effects) error {
			tx.DropGroupTasks(id, "watch")
			return tx.Err()
		}))
		pass(t, 2*member.Day, &bob)
		bob.in(t, id, "abandoned", func(g View) bool { return !g.AbandonedSince.IsZero() })
		if err := bob.TakeOver(patient(t), public); !errors.Is(err, fault.Denied) {
			t.Errorf("of a public group: got %v, want denied", err)
		}
		ok(t, "take over", bob.TakeOver(patient(t), id))
		ok(t, "repeat", bob.TakeOver(patient(t), id))
		if said := bob.said(t, id); len(said) != 1 {
			t.Errorf("got the messages %q, want one announcement", said)
		}
	})
}

// publishDays lets others write to the account today, which package devices does for a client.
func (d *device) publishDays(t *testing.T) {
	t.Helper()
	now := d.core.Net.Now()
	_, err := d.core.OwnRequestRetry(patient(t), func() (r *envelope.Request, err error) {
		d.core.Keys.Read(func(s *account.State) { r, err = s.Publish(rand.Reader, []uint32{account.Day(now)}, now) })
		return r, err
	})
	ok(t, "publish day key", err)
}
