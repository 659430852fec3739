package circuit

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/onionrouter/paths"
)

var errLineFull = &fault.Error{Kind: fault.Limited, Detail: "full", RetryAfter: time.Second}

// deferring returns a client with an idle circuit, its guard, and a mailbox to which it has none. The guard answers new
// circuits with refusal, and counts them.
func deferring(t *testing.T, refusal error) (c *testCluster, n *Network, guard *testNode, to ident.MailboxID) {
	c = five(t)
	n, _ = c.connect(t.TempDir(), c.mailboxIn(0, 0), nil)
	path, _ := timed(t, n, purposeSend, c.mailboxIn(0, 1))
	guard = c.node(path[0])
	c.change(guard, func(n *testNode) { n.defers = refusal })
	return c, n, guard, c.mailboxIn(0, 2)
}

func TestDeferredCircuitKeepsItsGuardAndPath(t *testing.T) {
	testenv.Bubble(t, func(t *testing.T) {
		c, n, guard, to := deferring(t, errLineFull)
		k := n.keyFor(purposeSend, to)
		heading := func() paths.Path {
			n.mu.Lock()
			defer n.mu.Unlock()
			return n.pool[k].deferral.path
		}
		try := func(d time.Duration) {
			ctx, cancel := context.WithTimeout(t.Context(), d)
			defer cancel()
			_, _, err := n.Do(ctx, purposeSend, to, storeOf(to, "x"), unsigned)
			if !errors.Is(err, fault.ErrBusy) || fault.KindOf(err) != fault.Unavailable || !n.Status().Busy {
				t.Fatalf("got %v, want it unavailable because the cluster is busy", err)
			}
		}
		try(10 * time.Millisecond)
		first := heading()
		try(2 * time.Minute)
		c.change(guard, func(g *testNode) {
			g.defers = nil
			if g.deferred > 25 {
				t.Errorf("%d create packets in two minutes, want at most 25", g.deferred)
			}
		})
		timed(t, n, purposeSend, to)
		if got, _ := n.circuit(t.Context(), k); got.path != first {
			t.Errorf("got the path %v, want the first one, %v", got.path, first)
		}
		keptGuard(t, n)
	})
}

func TestGuardCannotDeferForEver(t *testing.T) {
	testenv.Bubble(t, func(t *testing.T) {
		_, n, guard, to := deferring(t, errLineFull)
		for began := time.Now(); ; {
			ctx, cancel := context.WithTimeout(t.Context(), 15*time.Second)
			_, path, err := n.Do(ctx, purposeSend, to, storeOf(to, "x"), unsigned)
			cancel()
			if err == nil && path[0] != guard.id {
				return
			}
			if time.Since(began) > 2*maxExcused {
				t.Fatalf("got %v, want another guard", err)
			}
			n.busy.served(guard.id) // the guard serves other circuits
		}
	})
}

func TestGuardsExcusesAddUpOverRuns(t *testing.T) {
	testenv.Slow(t)
	testenv.Bubble(t, func(t *testing.T) {
		c, dir := five(t), t.TempDir()
		own, to := c.mailboxIn(0, 0), c.mailboxIn(0, 1)
		n, stop := c.connect(dir, own, nil)
		path, _ := timed(t, n, purposeSend, to)
		stop()
		c.change(c.node(path[0]), func(n *testNode) { n.defers = errLineFull })
		for range 40 {
			n, stop := c.connect(dir, own, nil)
			ctx, cancel := context.WithTimeout(t.Context(), 15*time.Second)
			_, _, err := n.Do(ctx, purposeSend, to, storeOf(to, "x"), unsigned)
			cancel()
			stop()
			if err == nil {
				return
			}
		}
		t.Error("40 commands have failed at the same guard")
	})
}

func TestClientAtALimitGivesUpIdleCircuits(t *testing.T) {
	for refusal, want := range map[error]int{errLineFull: 1, fault.New(fault.Limited, "", "circuits-per-address"): 0} {
		testenv.Bubble(t, func(t *testing.T) {
			c, n, guard, to := deferring(t, refusal)
			_, err := n.circuit(t.Context(), n.keyFor(purposeSend, to))
			if got := len(n.Status().Circuits); err == nil || got != want {
				t.Errorf("%v: got %v and %d circuits, want an error and %d", refusal, err, got, want)
			}
			c.change(guard, func(g *testNode) { g.defers = nil })
			timed(t, n, purposeSend, to)
			timed(t, n, PurposeInbox, n.cfg.Mailbox)
			time.Sleep(idleLife / 2)
			if got := len(n.Status().Circuits); got != 2*want+1 {
				t.Errorf("%v: got %d circuits later, want %d", refusal, got, 2*want+1)
			}
		})
	}
}

func TestSilenceEndsACircuitLaterWhileTheClusterIsBusy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := newWire(t, silence)
		go func() {
			for c.n.noteBusy(c.path.Guard); sleep(t.Context(), askEvery); {
				c.n.noteBusy(c.path.Guard)
			}
		}()
		began := time.Now()
		_, err := c.do(t.Context(), []byte("request"))
		if took := time.Since(began); !errors.Is(err, fault.Unavailable) || took < busyDelay || took > 3*busyDelay {
			t.Errorf("got %v after %v, want a failure after %v to %v", err, took, busyDelay, 3*busyDelay)
		}
	})
}
