package client_test

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// round lets a device do what is due, and returns its day keys.
func (d *device) round(t testing.TB) []client.DayKey {
	t.Helper()
	if err := d.Round(patient(t)); err != nil {
		t.Fatalf("upkeep: %v", err)
	}
	return d.Retained()
}

// settle lets devices take turns until all of them have said and heard everything.
func settle(t testing.TB, devices ...*device) {
	t.Helper()
	for range 2 {
		for _, d := range devices {
			d.round(t)
			if err := d.Idle(patient(t)); err != nil {
				t.Fatal(err)
			}
		}
		for _, d := range devices {
			if err := d.SyncToHeads(patient(t)); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// span is how many days' keys a device holds, from the oldest to today.
func span(keys []client.DayKey, now time.Time) int {
	if len(keys) == 0 {
		return 0
	}
	oldest := slices.MinFunc(keys, func(a, b client.DayKey) int { return int(a.Day) - int(b.Day) })
	return int(now.Unix()/86_400) - int(oldest.Day) + 1
}

// TestWeeksOfTwoDevices lets a month pass for two devices that wake every day: generations come weekly, day
// keys go after about two days, and messages are read all along.
func TestWeeksOfTwoDevices(t *testing.T) {
	testenv.Extended(t)
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		k := &clock{}
		cfg := k.config(t, cluster, "alice-1")
		alice1, words := createWith(t, cfg, "Alice")
		alice2 := linkWith(t, k.config(t, cluster, "alice-2"), alice1, words)
		bob, _ := createWith(t, k.config(t, cluster, "bob-1"), "Bob")
		start := alice1.Account().Generation
		changed := k.local()
		days, most := 30, ident.Generation(5)
		if testing.Short() {
			days, most = 8, 1
		}
		for i := range days {
			k.pass(day)
			was := alice1.Account().Generation
			settle(t, alice1, alice2)
			now := k.local()
			bob.round(t)
			if i%10 == 0 {
				bob.send(t, alice1.id(), now.String())
				alice1.message(t, now.String())
				alice2.message(t, now.String())
			}
			if g := alice1.Account().Generation; g != was {
				if left := now.Sub(changed); left < 6*day-time.Hour || left > 8*day {
					t.Errorf("day %d: generation %d after %s, want about a week", i, g, left)
				}
				changed = now
			}
			if left := now.Sub(changed); left > 8*day {
				t.Fatalf("day %d: no new generation for %s", i, left)
			}
			for _, d := range []*device{alice1, alice2} {
				if n := span(d.Retained(), now); i > 4 && n > 4 {
					t.Errorf("day %d: device %s holds the keys of %d days, want 4 at most", i,
						d.Account().Label, n)
				}
			}
		}
		if g := alice1.Account().Generation - start; g < max(most, 2)-1 || g > most ||
			alice2.Account().Generation-start != g {
			t.Errorf("%d and %d generations in %d days, want %d or one less on both", g,
				alice2.Account().Generation-start, days, most)
		}
		if list, err := alice1.Devices(t.Context()); err != nil || len(list.Devices) != 2 {
			t.Errorf("devices: got %+v, %v, want both", list.Devices, err)
		}
	})
}

// TestSilentDeviceHoldsKeysUntilItIsLeftOut switches one of two devices off.
func TestSilentDeviceHoldsKeysUntilItIsLeftOut(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		k := &clock{}
		alice1, words := createWith(t, k.config(t, cluster, "alice-1"), "Alice")
		alice2 := linkWith(t, k.config(t, cluster, "alice-2"), alice1, words)
		settle(t, alice1, alice2)
		alice2.stop()
		held := 0
		for i := 1; i <= 30; i++ {
			k.pass(day)
			settle(t, alice1)
			held = max(held, span(alice1.Retained(), k.local()))
			list, err := alice1.Devices(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			active := 0
			for _, d := range list.Devices {
				if d.Status == "active" {
					active++
				}
			}
			if i < 15 && active != 2 || i > 24 && active != 1 {
				t.Errorf("day %d: %d active devices, want the second one for 16 days and no longer than a "+
					"week more", i, active)
			}
			if span(alice1.Retained(), k.local()) > 18 {
				t.Errorf("day %d: keys of %d days are held, want 18 at most", i, held)
			}
		}
		if held < 16 {
			t.Errorf("keys of %d days were held for the silent device, want 16 at least", held)
		}
		if n := span(alice1.Retained(), k.local()); n > 4 {
			t.Errorf("keys of %d days are held once it is left out, want 4 at most", n)
		}
		// It comes back, learns that it is out, and does not touch anything.
		alice2 = alice2.reopen(t)
		alice2.next(t, "revocation", func(e client.Event) bool {
			return e.Kind == client.EventDevice && e.Device.Kind == "revoked" &&
				e.Device.Device == alice2.Account().Device
		})
		if !alice2.Account().Revoked {
			t.Error("the silent device does not know that it was left out")
		}
	})
}

// TestSoleDeviceNeverLeavesItselfOut switches the only device off for months.
func TestSoleDeviceNeverLeavesItselfOut(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		k := &clock{}
		alice, _ := createWith(t, k.config(t, cluster, "alice-1"), "Alice")
		alice.round(t)
		alice.stop()
		k.pass(100 * day)
		alice = alice.reopen(t)
		alice.round(t)
		if a := alice.Account(); a.Revoked || a.Generation != 2 {
			t.Errorf("got %+v, want the device in generation 2", a)
		}
		if n := span(alice.Retained(), k.local()); n > 4 {
			t.Errorf("keys of %d days are held, want 4 at most", n)
		}
	})
}

// TestClocksThatRunAheadEraseNothing moves one kind of clock at a time past the limit.
func TestClocksThatRunAheadEraseNothing(t *testing.T) {
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		k := &clock{}
		now := time.Now()
		// noon: just after midnight a day key more is still needed
		k.pass(now.Truncate(day).Add(36 * time.Hour).Sub(now))
		alice, _ := createWith(t, k.config(t, cluster, "alice-1"), "Alice")
		k.pass(day)
		before := alice.round(t)
		fresh := func(what string, want bool) {
			t.Helper()
			if erased := len(alice.round(t)) < len(before)+1 && !slices.Contains(alice.Retained(),
				before[0]); erased != want {
				t.Errorf("%s: erased %v, want %v: %v", what, erased, want, alice.Retained())
			}
		}
		k.set(40*day, nil)
		fresh("this machine's clock alone is ahead", false)
		// The network's time is ahead for the client, but two nodes disagree.
		k.set(0, func(int) time.Duration { return -30 * day })
		k.pass(3 * day)
		fresh("the nodes' clocks are behind", false)
		k.set(0, func(i int) time.Duration {
			return []time.Duration{0, -30 * day, -30 * day, -30 * day,
				-30 * day}[i]
		})
		fresh("one node's clock alone is ahead", false)
		k.set(-30*day, nil)
		generation := alice.Account().Generation
		fresh("this machine's clock is behind", false)
		if got := alice.Account().Generation; got != generation {
			t.Errorf("got generation %d with a clock that is behind, want %d", got, generation)
		}
		k.set(0, nil)
		fresh("all clocks agree", true)
	})
}

// TestClockJumpIsCheckedWithMoreNodes lets three days pass at once.
func TestClockJumpIsCheckedWithMoreNodes(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		k := &clock{}
		alice, _ := createWith(t, k.config(t, cluster, "alice-1"), "Alice")
		alice.round(t)
		for i, leap := range []time.Duration{20 * time.Hour, 20 * time.Hour, 20 * time.Hour, 9 * day} {
			k.set(0, nil)
			k.pass(leap)
			must(t, alice.Erase(patient(t))) // as a round does that was under way
			alice.round(t)
			k.mu.Lock()
			further := slices.ContainsFunc(k.asked,
				func(besides map[ident.NodeID]time.Time) bool { return len(besides) >= 2 })
			asked := len(k.asked)
			k.mu.Unlock()
			if further != (leap > day) || i == 0 && asked > 0 {
				t.Errorf("leap of %s: asked %d times, further nodes %v", leap, asked, further)
			}
		}
		// Nodes that were not asked before have a say: nothing goes while they disagree.
		before := alice.Retained()
		n := 0
		k.set(0, func(int) time.Duration {
			n++
			if n > 2 {
				return -30 * day
			}
			return 0
		})
		k.pass(5 * day)
		if after := alice.round(t); !slices.Contains(after, before[0]) {
			t.Errorf("got %v after a leap that further nodes deny, want %v in it", after, before[0])
		}
	})
}

// slow is a network in which the first request of a context that has it waits until it may go on.
type slow struct {
	client.Network
	once         sync.Once
	waits, mayGo chan struct{}
	alone        bool // there is no other replica
}

func (n *slow) hold(ctx context.Context) {
	if ctx.Value(n) != nil {
		n.once.Do(func() {
			close(n.waits)
			<-n.mayGo
		})
	}
}

func (n *slow) Do(ctx context.Context, purpose string, m ident.MailboxID, b []byte,
	sign client.SignFunc) (*envelope.Response, ident.Path, error) {
	n.hold(ctx)
	return n.Network.Do(ctx, purpose, m, b, sign)
}

func (n *slow) Ask(ctx context.Context, m ident.MailboxID, b []byte, sign client.SignFunc,
	besides ...ident.NodeID) (*envelope.Response, error) {
	if n.alone && len(besides) > 0 {
		return nil, fault.New(fault.NotFound, "test", "there is one replica")
	}
	n.hold(ctx)
	return n.Network.Ask(ctx, m, b, sign, besides...)
}

// TestRequestOutlivesItsGeneration has a request under way that is signed by a key which another one replaces
// meanwhile.
func TestRequestOutlivesItsGeneration(t *testing.T) {
	t.Run("to one node", func(t *testing.T) { overtake(t, true, (*client.Client).SyncToHeads) })
	t.Run("comparing replicas", func(t *testing.T) { overtake(t, false, (*client.Client).Confirm) })
}

func overtake(t *testing.T, oneNode bool, request func(*client.Client, context.Context) error) {
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		cfg := config(t, cluster, "alice-1")
		net := &slow{waits: make(chan struct{}), mayGo: make(chan struct{}), alone: oneNode}
		cfg.SetNetwork(func(inner client.Network) client.Network {
			net.Network = inner
			return net
		})
		alice, _ := createWith(t, cfg, "Alice")
		done := make(chan error, 1)
		ctx := context.WithValue(patient(t), net, true)
		go func() { done <- request(alice.Client, ctx) }()
		<-net.waits
		must(t, alice.Rotate(patient(t)))
		close(net.mayGo)
		if err := <-done; err != nil {
			t.Errorf("got %v of a request that a new generation overtook", err)
		}
	})
}

// TestNothingIsErasedBeforeItIsFetched keeps a device from reading its mailbox.
func TestNothingIsErasedBeforeItIsFetched(t *testing.T) {
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		k := &clock{}
		net := &tapped{}
		cfg := k.config(t, cluster, "alice-1")
		alice, _ := createWith(t, cfg, "Alice")
		bob, _ := createWith(t, k.config(t, cluster, "bob-1"), "Bob")
		before := alice.round(t)
		alice.stop()
		cfg.SetNetwork(func(inner client.Network) client.Network {
			net.Network = inner
			return net
		})
		alice.cfg = cfg
		sent := bob.send(t, alice.id(), "read me first")
		if _, err := bob.Wait(patient(t), sent.ID, client.StateStored); err != nil {
			t.Fatal(err)
		}
		k.pass(5 * day)
		net.tap(func(_ string, r *envelope.Request, _ *envelope.Response) error {
			if _, ok := r.Ops[0].(envelope.DeleteBefore); ok { // how SyncToHeads asks for the head
				return fault.New(fault.Limited, "test", "not now")
			}
			return nil
		})
		alice = alice.reopen(t)
		if err := alice.Round(patient(t)); err == nil || !strings.Contains(err.Error(), "erase day keys: test: not now") {
			t.Errorf("jobs: got %v, want that the mailbox cannot be read", err)
		}
		if got := alice.Retained(); !slices.Contains(got, before[0]) {
			t.Errorf("got %v before everything is fetched, want %v in it", got, before[0])
		}
		net.tap(nil)
		alice.round(t)
		if got := alice.Retained(); slices.Contains(got, before[0]) {
			t.Errorf("got %v once everything is fetched, want %v gone", got, before[0])
		}
		alice.message(t, "read me first")
	})
}

// TestMessageThatWaitsOutlivesItsDayKey keeps a message for days with bytes that were sealed when it was
// written.
func TestMessageThatWaitsOutlivesItsDayKey(t *testing.T) {
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		k := &clock{}
		alice, _ := createWith(t, k.config(t, cluster, "alice-1"), "Alice")
		bob, _ := createWith(t, k.config(t, cluster, "bob-1"), "Bob")
		alice.send(t, bob.id(), "first")
		bob.message(t, "first")
		if err := alice.Idle(patient(t)); err != nil {
			t.Fatal(err)
		}
		alice.stop()
		c, err := client.Open(alice.cfg) // does not run: what it queues is sealed, and stays
		if err != nil {
			t.Fatal(err)
		}
		if _, err := c.Send(t.Context(), bob.id(), client.Outgoing{Text: "late"}); err != nil {
			t.Fatal(err)
		}
		if err := c.Close(); err != nil {
			t.Fatal(err)
		}
		k.pass(4 * day)
		bob.round(t)
		alice.reopen(t)
		bob.message(t, "late")
		if n := bob.Unopened(); n != 0 {
			t.Errorf("%d messages did not open", n)
		}
	})
}
