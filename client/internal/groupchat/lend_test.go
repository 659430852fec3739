package groupchat

import (
	"crypto/rand"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/inbox"
	"github.com/starling-swarm/starling/client/internal/profile"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/cluster/clustertest"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// recoverAccount replaces d by a device that has recovered the account, and lacks the keys of a group. It reuses the
// profile, because these devices do not store their documents on the nodes.
func (d *device) recoverAccount(t testing.TB, id ident.GroupID) *device {
	t.Helper()
	time.Sleep(time.Minute)
	d.loseGroup(id)
	d.stop()
	p, err := profile.Open(d.cfg.dir, "")
	ok(t, "open profile", err)
	k, err := d.cfg.core(p, d.id(), nil)
	ok(t, "make core", err)
	state, err := account.NewDevice(rand.Reader, d.id(), k.Cluster.ID, k.Label, k.Net.Now())
	ok(t, "make device", err)
	ok(t, "set keys", k.SetKeys(state))
	certs, err := k.ReadCerts(patient(t), 0, 0)
	ok(t, "read certificates", err)
	ok(t, "recover", k.Keys.Change(func(s *account.State) error {
		s.LearnCerts(certs)
		return s.Recover(rand.Reader, d.cfg.root, k.Net.Now())
	}))
	ok(t, "publish recovery", publish(patient(t), k))
	ok(t, "close profile", p.Close())
	return d.cfg.open(t)
}

// rejoin makes d lose the keys of a group, and waits until it has a new membership.
func (d *device) rejoin(t testing.TB, id ident.GroupID) *device {
	t.Helper()
	d.idle(t)
	d.loseGroup(id)
	d = d.reopen(t)
	d.in(t, id, "it is back", func(g View) bool { return g.Status == Joined && g.Role != "" })
	return d
}

// borrow asks a member for day keys, whether or not d is entitled to them, and returns its answer or nil.
func (d *device) borrow(t testing.TB, id ident.GroupID, lender *device) []byte {
	t.Helper()
	var answer atomic.Pointer[bodyv1.GroupReturn]
	time.Sleep(time.Minute)
	synctest.Wait()
	ok(t, "ask for day keys", d.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		spy := func(tx *store.Tx, fx *core.Effects, m *inbox.Mail) error {
			if r := m.Body.GetGroupReturn(); len(r.GetDayKeys()) > 0 {
				answer.Store(r)
			}
			return d.ApplyRejoin(tx, fx, m)
		}
		d.inbox.Hooks.Mail = slices.Insert(d.inbox.Hooks.Mail, 0, inbox.MailKind{Body: (*bodyv1.Body_GroupReturn)(nil), Apply: spy})
		return d.member.SendGroupControl(tx, lender.id(), &bodyv1.GroupReturn{GroupId: id[:], WantsDayKeys: true})
	}))
	time.Sleep(time.Minute)
	lender.idle(t)
	return answer.Load().GetDayKeys()
}

func TestMemberLendsNothingToAnAccountThatWasNotRecovered(t *testing.T) {
	testenv.Slow(t)
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		all, id := band(t, m, 3)
		bob, carol := all[1].rejoin(t, id), all[2]
		if keys := bob.borrow(t, id, carol); keys != nil {
			t.Errorf("got %d bytes of day keys, want none", len(keys))
		}
	})
}

func TestMemberLendsToARecoveredAccountOnlyAfterItsReadmission(t *testing.T) {
	testenv.Slow(t)
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		all, id := band(t, m, 3)
		alice, carol := all[0], all[2]
		bob := all[1].rejoin(t, id) // without a previous membership there would be nothing to lend
		bob = bob.recoverAccount(t, id)
		if keys := bob.borrow(t, id, carol); keys != nil {
			t.Errorf("before the readmission: got %d bytes of day keys, want none", len(keys))
		}
		ok(t, "approve", alice.Approve(patient(t), id, bob.id(), 0))
		bob.in(t, id, "it is back", status(Joined))
		if bob.borrow(t, id, carol) == nil {
			t.Error("after the readmission: got no day keys")
		}
	})
}

func TestMemberLendsNothingToAnAccountThatWasRemovedAndJoinedAgain(t *testing.T) {
	testenv.Slow(t)
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		all, id := band(t, m, 3)
		alice, bob, carol := all[0], all[1].recoverAccount(t, id), all[2]
		time.Sleep(time.Minute)
		ok(t, "remove", alice.Remove(patient(t), id, Remove, bob.id()))
		bob.in(t, id, "it is removed", status(Removed))
		time.Sleep(time.Minute)
		bob.join(t, alice.link(t, id, 1, 0))
		bob.in(t, id, "it has joined", status(Joined))
		if keys := bob.borrow(t, id, carol); keys != nil {
			t.Errorf("got %d bytes of day keys, want none", len(keys))
		}
	})
}
