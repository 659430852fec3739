package client_test

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// reopenTapped starts a stopped device again, and shows f each of its requests.
func (d *device) reopenTapped(t *testing.T, f func(*envelope.Request) error) *device {
	net := &tapped{}
	net.tap(func(_ string, r *envelope.Request, _ *envelope.Response) error { return f(r) })
	d.cfg.SetNetwork(func(inner client.Network) client.Network {
		net.Network = inner
		return net
	})
	return d.reopen(t)
}

// A node that sees both requests at once could tell whose name it is.
func TestCommandDoesNotHurryTheCheckOfAUsername(t *testing.T) {
	testenv.Extended(t)
	swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: 1}, func(t *testing.T, w *swarmtest.World) {
		alice, _ := create(t, w, "alice")
		must(t, alice.Username("mary").Claim(patient(t), nil))
		must(t, alice.Idle(patient(t)))
		alice.stop()
		w.Off(t, 12*time.Hour) // the check is due after ten at most
		var checked atomic.Bool
		alice = alice.reopenTapped(t, func(r *envelope.Request) error {
			if read, ok := r.Ops[0].(envelope.Retrieve); ok && slices.Contains(read.Namespaces, envelope.Name) {
				checked.Store(true)
			}
			return nil
		})
		must(t, alice.SyncToHeads(patient(t)))
		must(t, alice.Idle(patient(t)))
		alice.Maintain(patient(t))
		time.Sleep(9 * time.Minute)
		if checked.Load() {
			t.Error("the name was checked within ten minutes of the connection")
		}
		time.Sleep(time.Hour)
		if !checked.Load() {
			t.Error("the name was not checked within an hour")
		}
	})
}

func TestFailingJobIsListedAndFailsNoCommand(t *testing.T) {
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		alice, _ := create(t, cluster, "alice")
		must(t, alice.Idle(patient(t)))
		alice.stop()
		time.Sleep(7 * time.Hour)
		var refused atomic.Bool
		refused.Store(true)
		command := func() []client.JobFailure {
			alice = alice.reopenTapped(t, func(r *envelope.Request) error {
				_, info := r.Ops[len(r.Ops)-1].(envelope.Info)
				if asksForRoom := info && r.Mode == envelope.All; asksForRoom && refused.Load() {
					return fault.New(fault.Invalid, "test", "not this one")
				}
				return nil
			})
			defer alice.stop()
			must(t, alice.SyncToHeads(patient(t)))
			must(t, alice.Flush(patient(t)))
			status, err := alice.SyncStatus(patient(t))
			must(t, err)
			return status.Failing
		}
		for range 2 {
			if got := command(); len(got) != 1 || got[0].Job != "make room in the mailbox" || !strings.Contains(got[0].Cause, "not this one") {
				t.Fatalf("got failing jobs %+v, want the check of the quota with its cause", got)
			}
		}
		refused.Store(false)
		time.Sleep(10 * time.Minute)
		if got := command(); len(got) != 0 {
			t.Errorf("got failing jobs %+v after a success, want none", got)
		}
	})
}

func TestDeviceThatNeverFinishesTheErasureStillReports(t *testing.T) {
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		k := &clock{}
		laptop, words := createWith(t, k.config(t, cluster, "laptop"), "Alice")
		phone := linkWith(t, k.config(t, cluster, "phone"), laptop, words)
		settle(t, laptop, phone)
		phone.stop()
		k.pass(8 * day)
		net := &tapped{}
		net.tap(func(_ string, r *envelope.Request, _ *envelope.Response) error {
			if _, asksForHead := r.Ops[0].(envelope.DeleteBefore); asksForHead {
				return fault.New(fault.Limited, "test", "not now")
			}
			return nil
		})
		phone.cfg.SetNetwork(func(inner client.Network) client.Network {
			net.Network = timed{inner, k}
			return net
		})
		phone = phone.reopen(t)
		time.Sleep(3 * time.Second)
		phone.stop()
		must(t, laptop.SyncToHeads(patient(t)))
		all, err := laptop.Devices(patient(t))
		must(t, err)
		for _, d := range all.Devices {
			if age := k.local().Sub(d.LastSeen); d.Label == "phone" && age > day {
				t.Errorf("the phone was last seen %v ago, want today", age)
			}
		}
	})
}

func TestRecheckOfAContactsNameKeepsAwayFromOtherRequests(t *testing.T) {
	testenv.Long(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		must(t, m.SetLimit("name-stamp-bits", 1))
		alice, _ := create(t, m, "alice")
		bob, _ := create(t, m, "bob")
		approve(t, alice, bob)
		must(t, bob.Username("bobby").Claim(patient(t), nil))
		must(t, bob.Username("bobby").Show(patient(t)))
		bob.send(t, alice.id(), "hi")
		alice.message(t, "hi")
		time.Sleep(time.Minute)
		bob.stop()
		time.Sleep(17 * time.Minute)
		var mu sync.Mutex
		var names, own []time.Time
		box := alice.Mailbox()
		alice.reopenTapped(t, func(r *envelope.Request) error {
			mu.Lock()
			defer mu.Unlock()
			if read, ok := r.Ops[0].(envelope.Retrieve); ok && slices.Contains(read.Namespaces, envelope.Name) {
				if len(names) == 0 || time.Since(names[len(names)-1]) > time.Minute {
					names = append(names, time.Now())
				}
			} else if r.Mailbox == box {
				own = append(own, time.Now())
			}
			return nil
		})
		time.Sleep(29 * day)
		mu.Lock()
		defer mu.Unlock()
		if len(names) != 4 {
			t.Errorf("got rechecks at %v, want one each week", names)
		}
		for _, at := range names {
			if slices.ContainsFunc(own, func(o time.Time) bool { return o.Sub(at).Abs() < 10*time.Millisecond }) {
				t.Errorf("the recheck at %v came with a request to the own mailbox", at)
			}
		}
	})
}
