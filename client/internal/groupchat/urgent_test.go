package groupchat

import (
	"crypto/rand"
	"errors"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/cluster/clustertest"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// TestRepeatedUrgentKeysOfAMemberAreThrottled has a member say every ten minutes that a device of its was shut
// out.
func TestRepeatedUrgentKeysOfAMemberAreThrottled(t *testing.T) {
	testenv.Extended(t)
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		all, id := band(t, m, 3)
		alice, bob, carol := all[0], all[1], all[2]
		urge := func(d *device) {
			t.Helper()
			ok(t, "urge", d.core.Update(func(tx *store.Tx, _ *core.Effects) error {
				d.DeviceRevoked(tx)
				return tx.Err()
			}))
			time.Sleep(10 * time.Minute)
		}
		generation := func() int {
			t.Helper()
			g, err := alice.View(t.Context(), id)
			ok(t, "look", err)
			return int(g.Generation)
		}
		before := generation()
		const undelayed = 3
		for range undelayed {
			urge(bob)
		}
		if n := generation() - before; n != undelayed {
			t.Errorf("%d urgent keys began %d generations, want as many", undelayed, n)
		}
		before = generation()
		for range 24 * 6 {
			urge(bob)
		}
		alice.isTold(t, "keeps forcing key changes")
		if n := generation() - before; n < 3 || n > 5 {
			t.Errorf("urgent keys all day long began %d generations, want one after 1, 2, 4, 8 hours", n)
		}
		before = generation()
		urge(carol)
		if n := generation() - before; n != 1 {
			t.Errorf("another member's urgent key began %d generations, want one", n)
		}
	})
}

// The thief of a member's device follows each urgent key with ordinary ones that displace it, so that each counts against
// the member although it starts no generation.
func TestBurstOfUrgentKeysDelaysARevocationByAnHourAtMost(t *testing.T) {
	testenv.Slow(t)
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		all, id := band(t, m, 2)
		alice, bob := all[0], all[1]
		for range 12 {
			stolen := bob.state(t, id)
			for i := range 9 {
				seal := stolen.SealLeaf
				if i == 0 {
					seal = stolen.SealUrgentLeaf
				}
				leaf, err := stolen.Clone().NewLeaf(rand.Reader)
				ok(t, "make key", err)
				word, err := seal(rand.Reader, leaf)
				ok(t, "seal", err)
				put := envelope.Store{Namespace: envelope.GroupLeaves, TTL: 3600, IfGeneration: new(stolen.Generation()), Body: word}
				_, _, err = bob.member.Request(patient(t), id, member.SeedKey{Seed: stolen.WriteKey()}, put)
				if !errors.Is(err, fault.Stale) { // the first ones start generations at once
					ok(t, "store", err)
				}
			}
		}
		time.Sleep(time.Second)
		ok(t, "read delay", alice.core.View(func(tx *store.Tx) error {
			if wait := member.WantedFrom(tx, id, bob.core.Me).Sub(alice.core.NowMS()); wait <= 0 || wait > time.Hour {
				t.Errorf("the member's next urgent key waits for %v, want up to an hour", wait)
			}
			return tx.Err()
		}))
	})
}

// TestRepeatedRejoinsOfAMemberAreThrottled has a member ask every ten minutes to be let in again with new keys.
func TestRepeatedRejoinsOfAMemberAreThrottled(t *testing.T) {
	testenv.Extended(t)
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		all, id := band(t, m, 2)
		alice, bob := all[0], all[1]
		before, err := alice.View(t.Context(), id)
		ok(t, "look", err)
		for range 24 * 6 {
			ok(t, "ask", bob.core.Update(func(tx *store.Tx, _ *core.Effects) error {
				keys, err := groups.NewKeys(rand.Reader)
				if err != nil {
					return err
				}
				credential, err := bob.member.Credential(id, keys.SignPublic())
				if err != nil {
					return err
				}
				return bob.member.SendGroupControl(tx, alice.id(), &bodyv1.GroupReturn{GroupId: id[:],
					Request: groups.NewReturn(id, bob.id(), keys, credential)})
			}))
			time.Sleep(10 * time.Minute)
		}
		alice.isTold(t, "keeps forcing key changes")
		after, err := alice.View(t.Context(), id)
		ok(t, "look", err)
		if n := after.Generation - before.Generation; n < 3 || n > 20 {
			t.Errorf("%d returns in a day began %d generations, want 20 at most", 24*6, n)
		}
	})
}

// The key is that of a sibling, whose handover has not arrived, or which has revoked this device.
func TestOwnLeafKeyThatTheDeviceLacksIsNotCommitted(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		alice := create(t, m)
		id := alice.group(t, "band").ID
		var sibling *groups.State
		ok(t, "copy state", alice.core.View(func(tx *store.Tx) error {
			g, err := alice.member.Get(tx, id)
			if err == nil {
				sibling = g.State.Clone()
			}
			return err
		}))
		u, err := sibling.NewLeaf(rand.Reader)
		ok(t, "make leaf key", err)
		note, err := sibling.SealUrgentLeaf(rand.Reader, u)
		ok(t, "seal note", err)
		_, _, err = alice.member.Request(patient(t), id, member.SeedKey{Seed: sibling.WriteKey()},
			envelope.Store{Namespace: envelope.GroupLeaves, TTL: 30 * 24 * 3600, Body: note})
		ok(t, "store note", err)
		time.Sleep(10 * time.Minute)
		ok(t, "rekey", alice.Rekey(patient(t), id))
		time.Sleep(10 * time.Minute)
		if g := alice.in(t, id, "still a member", status(Joined)); g.Generation != 2 {
			t.Errorf("got generation %d, want 2", g.Generation)
		}
	})
}

// The admin keeps a member's weekly leaf key until the next generation, and the numbers start again with a new membership.
func TestLeafKeyOfAnEarlierMembershipHidesNoUrgentOne(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		all, id := band(t, m, 2)
		alice, bob := all[0], all[1]
		earlier := bob.state(t, id).Clone()
		var weekly *groups.LeafUpdate
		for range 5 {
			var err error
			weekly, err = earlier.NewLeaf(rand.Reader)
			ok(t, "make leaf key", err)
		}
		note, err := earlier.SealLeaf(rand.Reader, weekly)
		ok(t, "seal note", err)
		_, _, err = bob.member.Request(patient(t), id, member.SeedKey{Seed: earlier.WriteKey()},
			envelope.Store{Namespace: envelope.GroupLeaves, TTL: 30 * 24 * 3600, Body: note})
		ok(t, "store note", err)
		time.Sleep(time.Minute)
		ok(t, "leave", bob.Leave(patient(t), id))
		alice.in(t, id, "bob has left", members(1))
		alice.add(t, id, bob)
		bob.in(t, id, "bob is back", status(Joined))
		time.Sleep(time.Minute)

		exposed := bob.state(t, id).NewestLeaf()
		ok(t, "remove a device", bob.core.Update(func(tx *store.Tx, _ *core.Effects) error {
			bob.DeviceRevoked(tx)
			return tx.Err()
		}))
		time.Sleep(10 * time.Minute)
		if got := alice.state(t, id).Member(bob.id()).LeafNumber; got <= exposed {
			t.Errorf("the log has leaf key %d, want a later one than %d, which the removed device has", got, exposed)
		}
	})
}
