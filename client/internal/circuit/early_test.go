package circuit

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

const earlyDelay = 20 * time.Millisecond

// earlyWorld is a connected client on links with a delay.
type earlyWorld struct {
	*testCluster
	n    *Network
	dir  string
	stop func()
	next byte
}

func newEarlyWorld(t *testing.T) *earlyWorld {
	memory := memnet.New(1)
	memory.Shape(memnet.Quality{Delay: earlyDelay})
	w := &earlyWorld{testCluster: startClusterOn(t, memory, 5, []int{0, 1, 2})}
	w.dir = t.TempDir()
	w.n, w.stop = w.connect(w.dir, w.mailboxIn(0, 0), nil)
	for range 30 { // connects the nodes to each other
		w.store(w.fresh(), "warm")
	}
	return w
}

// fresh returns a mailbox to which there is no circuit.
func (w *earlyWorld) fresh() ident.MailboxID {
	w.next++
	return w.mailboxIn(0, w.next)
}

// store returns the link delays that a store takes.
func (w *earlyWorld) store(box ident.MailboxID, text string) int {
	began := time.Now()
	resp, _, err := w.n.Do(within(w.t), purposeSend, box, storeOf(box, text), unsigned)
	if err != nil || resp.Err() != nil {
		w.t.Errorf("store: %v, %+v", err, resp)
	}
	return int(time.Since(began) / earlyDelay)
}

// served returns how many requests the nodes have executed since the last call.
func (w *earlyWorld) served() (n int) {
	w.boxes.mu.Lock()
	defer w.boxes.mu.Unlock()
	for _, count := range w.boxes.served {
		n += count
	}
	clear(w.boxes.served)
	return n
}

func TestRequestTravelsWithItsCircuit(t *testing.T) {
	const ordinary, early = 16, 8
	for _, tt := range []struct {
		name    string
		text    string
		prepare func(*earlyWorld, ident.MailboxID)
		want    int
	}{
		{name: "a small request", want: early},
		{name: "the largest request", text: strings.Repeat("x", 15_000), want: early},
		{name: "a larger one", text: strings.Repeat("x", 15_900), want: ordinary},
		{name: "a busy cluster", want: ordinary, prepare: func(w *earlyWorld, _ ident.MailboxID) { w.n.noteBusy(ident.NodeID{}) }},
		{name: "a replacement", want: ordinary, prepare: func(w *earlyWorld, box ident.MailboxID) {
			c, err := w.n.circuit(within(w.t), w.n.keyFor(purposeSend, box))
			if err != nil {
				w.t.Fatal(err)
			}
			c.end(errors.New("broken"))
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			testenv.Bubble(t, func(t *testing.T) {
				w := newEarlyWorld(t)
				box := w.fresh()
				if tt.prepare != nil {
					tt.prepare(w, box)
				}
				w.served()
				if got := w.store(box, "a"+tt.text); got != tt.want {
					t.Errorf("took %d delays, want %d", got, tt.want)
				}
				if got := w.served(); got != 1 {
					t.Errorf("executed %d times, want once", got)
				}
			})
		})
	}
}

func TestRequestsBeyondTheEarlyCellsWaitForTheCircuit(t *testing.T) {
	testenv.Bubble(t, func(t *testing.T) {
		w := newEarlyWorld(t)
		box := w.fresh()
		w.served()
		var quick atomic.Int32
		var all sync.WaitGroup
		for i := range 20 {
			all.Go(func() {
				if w.store(box, strings.Repeat("x", 1+i)) == 8 {
					quick.Add(1)
				}
			})
		}
		all.Wait()
		if got := w.served(); quick.Load() != 8 || got != 20 {
			t.Errorf("%d requests were early and %d executed, want 8 and 20", quick.Load(), got)
		}
	})
}

func TestEarlyCellsWithAWrongTimeAreRepeated(t *testing.T) {
	testenv.Bubble(t, func(t *testing.T) {
		w := newEarlyWorld(t)
		restart := func() {
			w.stop()
			w.n, w.stop = w.connect(w.dir, w.mailboxIn(0, 0), func(c *Config) {
				c.Clock = func() time.Time { return time.Now().Add(2 * time.Minute) }
			})
		}
		restart()
		box := w.fresh()
		w.served()
		w.store(box, "a")
		if got := w.served(); got != 2 {
			t.Errorf("the nodes got the request %d times, want with the wrong and the right time", got)
		}
		restart()
		sub := envelope.Subscribe{Mailbox: box, Namespaces: []envelope.Namespace{envelope.Inbox}}
		err := w.n.SubscribeEarly(within(t), box, sub.Encode, unsigned, func(ident.NodeID) {},
			func(envelope.Envelope) error { return errHush })
		if !errors.Is(err, errHush) {
			t.Errorf("subscribe: got %v, want a push", err)
		}
	})
}

func TestEarlyRequestOutlastsTheCallerThatBuiltItsCircuit(t *testing.T) {
	testenv.Bubble(t, func(t *testing.T) {
		w := newEarlyWorld(t)
		box := w.fresh()
		w.served()
		ctx, cancel := context.WithTimeout(t.Context(), 2*earlyDelay)
		defer cancel()
		go w.n.Prepare(ctx, purposeSend, box)
		time.Sleep(earlyDelay)
		if took, served := w.store(box, "a"), w.served(); took != 8 || served != 1 {
			t.Errorf("took %d delays and was executed %d times, want 8 and once", took, served)
		}
	})
}

func TestSubscriptionTravelsWithItsCircuit(t *testing.T) {
	for _, moved := range []bool{false, true} {
		testenv.Bubble(t, func(t *testing.T) {
			w := newEarlyWorld(t)
			box := w.fresh()
			w.store(box, "first")
			w.store(box, "second")
			began, sub := time.Now(), envelope.Subscribe{Mailbox: box, Namespaces: []envelope.Namespace{envelope.Inbox}}
			var replica ident.NodeID
			want, wantDelays := "first", 8
			err := w.n.SubscribeEarly(within(t), box, func() []byte { return sub.Encode() }, unsigned, func(id ident.NodeID) {
				replica = id
				if moved {
					sub.Cursor, want, wantDelays = 1, "second", 16
				}
			}, func(e envelope.Envelope) error {
				if got := int(time.Since(began) / earlyDelay); string(e.Body) != want || got != wantDelays || replica.IsZero() {
					t.Errorf("got %q after %d delays from %v, want %q after %d", e.Body, got, replica, want, wantDelays)
				}
				return errHush
			})
			if !errors.Is(err, errHush) {
				t.Errorf("got %v, want the handler's error", err)
			}
		})
	}
}

func TestAbandonedEarlySubscriptionIsEnded(t *testing.T) {
	testenv.Bubble(t, func(t *testing.T) {
		w := newEarlyWorld(t)
		sub := envelope.Subscribe{Mailbox: w.fresh(), Namespaces: []envelope.Namespace{envelope.Inbox}}
		ctx, cancel := context.WithTimeout(t.Context(), earlyDelay)
		defer cancel()
		err := w.n.SubscribeEarly(ctx, sub.Mailbox, sub.Encode, unsigned, func(ident.NodeID) { t.Error("established") }, nil)
		if !errors.Is(err, fault.Unavailable) {
			t.Errorf("got %v, want %v", err, fault.Unavailable)
		}
		for _, want := range []int{1, 0} { // at the storage node, and after the END
			time.Sleep(6 * earlyDelay)
			w.boxes.mu.Lock()
			if w.boxes.subs != want {
				t.Errorf("the nodes have %d subscriptions, want %d", w.boxes.subs, want)
			}
			w.boxes.mu.Unlock()
		}
	})
}

func TestEarlyRequestSurvivesACircuitThatGetsNoAnswer(t *testing.T) {
	testenv.Bubble(t, func(t *testing.T) {
		w := newEarlyWorld(t)
		var hushed atomic.Bool
		w.mu.Lock()
		for _, node := range w.nodes {
			node.lie = func(_ int, frame []byte) ([]byte, error) {
				if !hushed.Swap(true) {
					return nil, errHush
				}
				return frame, nil
			}
		}
		w.mu.Unlock()
		w.served()
		w.store(w.fresh(), "a")
		if got := w.served(); got != 2 {
			t.Errorf("executed %d times, want once early and once on the hedge", got)
		}
	})
}

func TestIdleCircuitsAreClosed(t *testing.T) {
	testenv.Bubble(t, func(t *testing.T) {
		w := newEarlyWorld(t)
		if err := w.n.Prepare(within(t), PurposeInbox, w.n.cfg.Mailbox); err != nil {
			t.Fatal(err)
		}
		time.Sleep(idleLife + 2*maintainEvery)
		if got := len(w.n.Status().Circuits); got != 1 {
			t.Errorf("got %d circuits, want only that to the own mailbox", got)
		}
	})
}
