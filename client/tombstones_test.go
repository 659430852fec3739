package client_test

import (
	"testing"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestTombstoneIsDroppedOnceAllDevicesHaveFetched(t *testing.T) {
	testenv.Extended(t)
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
		for range 4 {
			settle(t, alice2, alice1, alice2)
			k.pass(day)
		}
		for _, d := range []*device{alice1, alice2} {
			if d.HasTombstone(contact) {
				t.Errorf("%s keeps the tombstone after all devices have fetched", d.cfg.Label)
			}
		}
	})
}

func TestTombstoneOutlastsKeepDays(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		cluster.SetLimit("keep-days", 90)
		k := &clock{}
		alice, _ := createWith(t, k.config(t, cluster, "alice"), "Alice")
		bob, _ := createWith(t, k.config(t, cluster, "bob"), "Bob")
		befriend(t, alice, bob)
		contact := bob.id()
		bob.stop()
		must(t, alice.Contact(contact).Remove(t.Context()))
		settle(t, alice)
		k.pass(113 * day)
		run := func(days int) {
			for range days { // in longer steps, this clock loses the keys that prompt a report
				settle(t, alice)
				k.pass(day)
			}
			settle(t, alice)
		}
		run(6)
		if !alice.HasTombstone(contact) {
			t.Error("the tombstone is gone after 119 days")
		}
		run(6)
		if alice.HasTombstone(contact) {
			t.Error("the tombstone remains after 125 days")
		}
	})
}
