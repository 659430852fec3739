package client_test

import (
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/testenv"
	"github.com/starling-swarm/starling/internal/unixms"
)

func TestTombstoneIsDroppedOnceAllDevicesHaveFetched(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		k := &clock{}
		alice1, words := createWith(t, k.config(t, cluster, "alice-1"), "Alice")
		bob, _ := createWith(t, k.config(t, cluster, "bob"), "Bob")
		befriend(t, alice1, bob)
		contact := bob.id()
		bob.stop()
		alice2 := linkWith(t, k.config(t, cluster, "alice-2"), alice1, words)
		must(t, alice1.Contact(contact).Remove(t.Context()))
		for range 8 {
			settle(t, alice1, alice2)
			k.pass(5 * day)
		}
		settle(t, alice1, alice2)
		alice2.stop()
		k.pass(5*day + day/2) // before the next generation, at which this clock loses the keys that prompt a report
		settle(t, alice1)
		if !alice1.HasTombstone(contact) {
			t.Error("day 45: the tombstone is gone, although a sibling has been offline since day 40")
		}
		alice2 = alice2.reopen(t)
		must(t, alice2.SyncToHeads(patient(t)))
		settle(t, alice2, alice1)
		for _, d := range []*device{alice1, alice2} {
			if d.HasTombstone(contact) {
				t.Errorf("%s keeps the tombstone after all devices have fetched", d.cfg.Label)
			}
		}
	})
}

// interrupted is a network whose cluster signs a directory every hour since start, except during one outage.
type interrupted struct {
	client.Network
	start        time.Time
	from, length time.Duration
}

func (n interrupted) Directory() *directory.Directory {
	elapsed := n.Now().Sub(n.start).Truncate(time.Hour)
	down := min(max(elapsed-n.from, 0), n.length)
	return &directory.Directory{
		Version:  1 + uint64((elapsed-down)/time.Hour),
		IssuedAt: unixms.Of(n.start.Add(elapsed)),
	}
}

func TestTombstoneIsKeptFor32DaysAfterAnOutage(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		const outage = 100 * day
		k, start := &clock{}, time.Now()
		cfg := k.config(t, cluster, "alice")
		cfg.SetNetwork(func(inner client.Network) client.Network {
			return interrupted{Network: inner, start: start, from: day, length: outage}
		})
		alice, _ := createWith(t, cfg, "Alice")
		bob, _ := createWith(t, k.config(t, cluster, "bob"), "Bob")
		befriend(t, alice, bob)
		contact := bob.id()
		bob.stop()
		must(t, alice.Contact(contact).Remove(t.Context()))
		settle(t, alice)
		k.pass(day + outage)
		run := func(days int) {
			for range days { // in longer steps, this clock loses the keys that prompt a report
				settle(t, alice)
				k.pass(day)
			}
			settle(t, alice)
		}
		run(31)
		if !alice.HasTombstone(contact) {
			t.Error("the tombstone is gone 31 days after the outage")
		}
		run(4)
		if alice.HasTombstone(contact) {
			t.Error("the tombstone remains 35 days after the outage")
		}
	})
}
