package circuit

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/internal/unixms"
	"github.com/starling-swarm/starling/onionrouter/onion"
)

func TestEveryNodeOfAPathMayCrash(t *testing.T) {
	for place, name := range []string{"guard", "middle", "exit", "storage node"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			testenv.Bubble(t, func(t *testing.T) {
				c := startCluster(t, 7, []int{0, 1, 2}, []int{2, 3, 4})
				m := c.mailboxIn(1, 1)
				n, _ := c.connect(t.TempDir(), c.mailboxIn(0, 1), nil)
				_, path, err := n.Do(within(t), "send", m, storeOf(m, "before"), unsigned)
				if err != nil {
					t.Fatal(err)
				}
				victim := n.Status().Circuits[0].Storage
				if place < 3 {
					victim = path[place]
				}
				c.crash(c.node(victim))
				_, path, err = n.Do(within(t), "send", m, storeOf(m, "after"), unsigned)
				if err != nil {
					t.Fatal(err)
				}
				if slices.Contains(path[:], victim) {
					t.Errorf("path %v leads through the node that crashed", path)
				}
			})
		})
	}
}

func TestSubscriptionComesBackAfterACrash(t *testing.T) {
	testenv.Bubble(t, func(t *testing.T) {
		c := five(t)
		m := c.mailboxIn(0, 1)
		n, _ := c.connect(t.TempDir(), m, nil)
		got, end := subscribe(within(t), n, m, 0)
		if _, _, err := n.Do(within(t), PurposeInbox, m, storeOf(m, "one"), unsigned); err != nil {
			t.Fatal(err)
		}
		<-got
		c.crash(c.node(n.Status().Circuits[0].Storage))
		if err := <-end; !errors.Is(err, fault.Unavailable) {
			t.Fatalf("end of the subscription: %v, want unavailable", err)
		}
		got, end = subscribe(within(t), n, m, 1)
		for {
			if _, _, err := n.Do(within(t), PurposeInbox, m, storeOf(m, "two"), unsigned); err != nil {
				t.Fatal(err)
			}
			select {
			case e := <-got:
				if e.Seq != 2 || string(e.Body) != "two" {
					t.Errorf("got %d %q, want the envelope after the cursor", e.Seq, e.Body)
				}
				return
			case <-end: // the way was not clear yet
				got, end = subscribe(within(t), n, m, 1)
			}
		}
	})
}

// bubble runs a test in fake time: what a client does when a circuit is slow must not depend on how busy the
// machine is. over has a client use the test's network.
func bubble(t *testing.T, test func(t *testing.T, net *memnet.Network, over func(*Config))) {
	t.Helper()
	testenv.Bubble(t, func(t *testing.T) {
		net := memnet.New(1)
		test(t, net, func(cfg *Config) { cfg.Dial = net.Host("client").DialContext })
	})
}

func TestReplicaThatCannotServeIsLeft(t *testing.T) {
	testenv.Bubble(t, func(t *testing.T) {
		c := five(t)
		m := c.mailboxIn(1, 1)
		n, _ := c.connect(t.TempDir(), c.mailboxIn(0, 1), nil)
		if err := n.Prepare(within(t), "send", m); err != nil {
			t.Fatal(err)
		}
		bad := n.Status().Circuits[0].Storage
		c.boxes.answer = func(node ident.NodeID, _ *envelope.Request) *envelope.Response {
			if node == bad {
				return &envelope.Response{Failed: 0,
					Results: []envelope.Result{{Err: fault.New(fault.Unavailable, "", "no leader")}}}
			}
			return nil
		}
		if _, _, err := n.Do(within(t), "send", m, storeOf(m, "x"), unsigned); err != nil {
			t.Fatal(err)
		}
		if got := n.Status().Circuits; len(got) != 1 || got[0].Storage == bad {
			t.Errorf("circuits %+v, want one to another replica", got)
		}
	})
}

// TestNodeThatIsDeadIsAvoidedLongest leaves no path without nodes that are to be avoided: all others said
// something lately that was doubted, which keeps them off paths for longer than the failure of the dead one.
func TestNodeThatIsDeadIsAvoidedLongest(t *testing.T) {
	testenv.Bubble(t, func(t *testing.T) {
		c := five(t)
		m := c.mailboxIn(1, 1)
		n, _ := c.connect(t.TempDir(), c.mailboxIn(0, 1), nil)
		if err := n.Prepare(within(t), "send", m); err != nil {
			t.Fatal(err)
		}
		first := n.Status().Circuits[0]
		dead := c.node(first.Path[1])
		c.crash(dead)
		for _, node := range c.nodes {
			if node.id != first.Path[0] && node != dead {
				n.avoid(asRelay(node.id), avoidDoubted)
				n.avoid(asStorage(node.id), avoidDoubted)
			}
		}
		time.Sleep(time.Millisecond) // the dead node is blamed last
		n.avoid(asRelay(dead.id), avoidFailed)
		n.avoid(asStorage(dead.id), avoidFailed)
		for range 20 {
			p, err := n.plan(within(t), key{mailbox: m}, ident.NodeID{})
			if err != nil {
				t.Fatal(err)
			}
			if hops := p.path.Hops(); slices.Contains(hops[:], dead.id) {
				t.Fatalf("path %v goes through %s, which is dead", hops, dead.id.Short())
			}
		}
		if _, _, err := n.Do(within(t), "send", m, storeOf(m, "x"), unsigned); err != nil {
			t.Fatal(err)
		}
	})
}

func TestElsewhereAsksAnotherReplica(t *testing.T) {
	testenv.Bubble(t, func(t *testing.T) {
		c := five(t)
		m := c.mailboxIn(1, 1)
		n, _ := c.connect(t.TempDir(), c.mailboxIn(0, 1), nil)
		asked := map[ident.NodeID]bool{}
		for range 2 { // the guard may be the third: it never is the end of a path
			if _, _, err := n.Do(within(t), "send", m, storeOf(m, "x"), unsigned); err != nil {
				t.Fatal(err)
			}
			for _, l := range n.Status().Circuits {
				asked[l.Storage] = true
			}
			n.Elsewhere(m)
		}
		if len(asked) != 2 {
			t.Errorf("%d replicas were asked, want 2", len(asked))
		}
	})
}

func TestErrorsOfOperationsAreNotRepeated(t *testing.T) {
	testenv.Bubble(t, func(t *testing.T) {
		c := five(t)
		m := c.mailboxIn(1, 1)
		n, _ := c.connect(t.TempDir(), c.mailboxIn(0, 1), nil)
		asked := 0
		c.boxes.answer = func(ident.NodeID, *envelope.Request) *envelope.Response {
			asked++
			return &envelope.Response{Failed: 0,
				Results: []envelope.Result{{Err: &fault.Error{Kind: fault.Stale, Head: 7}}}}
		}
		resp, _, err := n.Do(within(t), "send", m, storeOf(m, "x"), unsigned)
		if err != nil || asked != 1 {
			t.Fatalf("asked %d times: %v", asked, err)
		}
		if e := resp.Results[0].Err; e == nil || e.Kind != fault.Stale || e.Head != 7 {
			t.Errorf("got %v", e)
		}
	})
}

func TestClusterOutOfReach(t *testing.T) {
	testenv.Bubble(t, func(t *testing.T) {
		c := five(t)
		n, _ := c.connect(t.TempDir(), c.mailboxIn(0, 1), func(cfg *Config) {
			cfg.Dial = func(context.Context, string, string) (net.Conn, error) {
				return nil,
					errors.New("no route")
			}
		})
		m := c.mailboxIn(0, 1)
		// A subscription fails by itself; a request when its context ends.
		_, end := subscribe(within(t), n, m, 0)
		if err := <-end; !errors.Is(err, fault.Unavailable) || !strings.Contains(err.Error(), "no route") {
			t.Errorf("subscription: got %v, want unavailable and why", err)
		}
		ctx, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond)
		defer cancel()
		if _, _, err := n.Do(ctx, "send", m, storeOf(m, "x"), unsigned); !errors.Is(err, fault.Unavailable) {
			t.Errorf("request: got %v, want unavailable", err)
		}
		if s := n.Status(); len(s.Notes) == 0 || !strings.Contains(s.Notes[0].Text, "no route") {
			t.Errorf("notes %v do not say what is wrong", s.Notes)
		}
	})
}

func TestClockFollowsTheMedianOfTheHops(t *testing.T) {
	hops := func(offsets ...time.Duration) (out []onion.Answer) {
		for _, o := range offsets {
			out = append(out, onion.Answer{TimeMS: unixms.Of(time.Now().Add(o))})
		}
		return out
	}
	for _, row := range []struct {
		name    string
		hops    []onion.Answer
		want    time.Duration
		warning bool
		refused bool
	}{
		{"in step", hops(0, 0, 0, 0), 0, false, false},
		{"one liar", hops(0, 0, 0, 100*time.Hour), 0, false, false},
		{"one liar back", hops(-100*time.Hour, 0, 0, 0), 0, false, false},
		{"ten minutes off", hops(10*time.Minute, 10*time.Minute, 10*time.Minute, 10*time.Minute),
			10 * time.Minute, true, false},
		{"a day and an hour off", hops(-25*time.Hour, -25*time.Hour, -25*time.Hour, -25*time.Hour),
			-25 * time.Hour, true, true},
		{"three answers", hops(time.Hour, time.Hour, time.Hour), 0, false, false},
	} {
		k := newClock(nil)
		k.fromHops(row.hops)
		if got := k.skew(); (got - row.want).Abs() > time.Second {
			t.Errorf("%s: skew %v, want %v", row.name, got, row.want)
		}
		if (k.warning() != "") != row.warning || (k.check() != nil) != row.refused {
			t.Errorf("%s: warning %q, check %v", row.name, k.warning(), k.check())
		}
	}
}

func TestShutDownEndsPendingCalls(t *testing.T) {
	testenv.Bubble(t, func(t *testing.T) {
		c := five(t)
		m := c.mailboxIn(0, 1)
		n, stop := c.connect(t.TempDir(), m, nil)
		got, end := subscribe(within(t), n, m, 0)
		if _, _, err := n.Do(within(t), PurposeInbox, m, storeOf(m, "x"), unsigned); err != nil {
			t.Fatal(err)
		}
		<-got
		stop()
		if err := <-end; !errors.Is(err, fault.Unavailable) {
			t.Errorf("subscription: %v", err)
		}
		if _, _, err := n.Do(within(t), "send", m, storeOf(m, "y"), unsigned); !errors.Is(err, errClosed) {
			t.Errorf("request after the end: %v", err)
		}
	})
}
