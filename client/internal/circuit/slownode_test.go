package circuit

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/internal/transport/cellstream"
)

// slowNeighbour gives each node a link whose other end says that it is slow.
func slowNeighbour(t *testing.T, nodes ...*testNode) {
	for _, n := range nodes {
		x, y := net.Pipe()
		n.router.TakeLink(ident.NodeID{9}, x)
		l := cellstream.NewLink(y, new(cellstream.Backlog))
		l.Slow = func() bool { return true }
		go l.Run(t.Context(), nil)
	}
	time.Sleep(2 * time.Second)
}

func tryFor(t *testing.T, n *Network, purpose string, to ident.MailboxID, d time.Duration) (ident.Path, error) {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	defer cancel()
	_, p, err := n.Do(ctx, purpose, to, storeOf(to, "x"), unsigned)
	return p, err
}

func TestSilentStorageNodeOfABusyClusterIsBlamedAlone(t *testing.T) {
	for _, busy := range []string{"none", "all", "all but the guard"} {
		t.Run(busy, func(t *testing.T) {
			testenv.Bubble(t, func(t *testing.T) {
				m := memnet.New(1)
				c := startClusterOn(t, m, 9, []int{0, 1, 2}, []int{0})
				m.Shape(memnet.Quality{Delay: 5 * time.Millisecond})
				n, _ := c.connect(t.TempDir(), c.mailboxIn(0, 0), nil)
				path, _ := timed(t, n, "first", c.mailboxIn(1, 1))
				for _, o := range c.nodes {
					if busy == "all" || busy != "none" && o.id != path[0] {
						slowNeighbour(t, o)
					}
				}
				c.change(c.nodes[0], func(n *testNode) { n.lie = func(int, []byte) ([]byte, error) { return nil, errHush } })
				for range 2 {
					began := time.Now()
					k := n.keyFor("x", c.mailboxIn(1, 1))
					p, _ := n.plan(t.Context(), k, ident.NodeID{})
					_, err := n.follow(t.Context(), k, p)
					t.Log(time.Since(began), err)
				}
				n.mu.Lock()
				defer n.mu.Unlock()
				for _, r := range n.avoidedNow() {
					if r.node != c.nodes[0].id {
						t.Errorf("honest relay %s is avoided", r.node.Short())
					}
				}
				if len(n.penalties) > 0 {
					t.Error("the guard is penalized")
				}
			})
		})
	}
}

func TestGuardThatClaimsLoadAndDropsCellsIsReplaced(t *testing.T) {
	for _, busy := range []bool{false, true} {
		t.Run(fmt.Sprint(busy), func(t *testing.T) {
			testenv.Bubble(t, func(t *testing.T) {
				c := five(t)
				n, _ := c.connect(t.TempDir(), c.mailboxIn(0, 0), nil)
				own := c.mailboxIn(0, 0)
				path, _ := timed(t, n, PurposeInbox, own)
				g := c.node(path[0])
				if busy {
					slowNeighbour(t, g)
				}
				c.change(g, func(n *testNode) {
					n.spoils = func(nth int, f []byte) ([]byte, error) {
						if nth > 0 {
							return nil, errHush
						}
						return f, nil
					}
				})
				began := time.Now()
				for time.Since(began) < 2*time.Minute {
					if _, err := tryFor(t, n, purposeSend, c.mailboxIn(0, 2), 2*time.Minute); err == nil {
						t.Log("sent after", time.Since(began))
						return
					}
					timed(t, n, PurposeInbox, own) // the older circuit still works
				}
				t.Errorf("nothing sent in two minutes; %d penalties, %d suspects", len(n.penalties), len(n.losses))
			})
		})
	}
}

func TestRefusalsFarApartKeepTheGuard(t *testing.T) {
	testenv.Bubble(t, func(t *testing.T) {
		c, n, guard, to := deferring(t, errLineFull)
		tryFor(t, n, PurposeCheck, to, time.Second)
		c.change(guard, func(g *testNode) { g.defers = nil })
		time.Sleep(5 * time.Minute)
		timed(t, n, "other", to)
		c.change(guard, func(g *testNode) { g.defers = errLineFull })
		began := time.Now()
		p, err := tryFor(t, n, PurposeCheck, to, 10*time.Second)
		t.Log(time.Since(began), err, "same guard:", p[0] == guard.id)
		keptGuard(t, n)
	})
}

func TestClientKeepsItsBudgetInALongOverload(t *testing.T) {
	testenv.Bubble(t, func(t *testing.T) {
		c, n, _, to := deferring(t, errLineFull)
		for _, o := range c.nodes {
			c.change(o, func(g *testNode) { g.defers = errLineFull })
		}
		for i := range 6 {
			_, err := tryFor(t, n, purposeSend, to, time.Minute)
			sum, guards := 0, 0
			for _, o := range c.nodes {
				c.change(o, func(g *testNode) { sum += g.deferred; guards += min(g.deferred, 1); g.deferred = 0 })
			}
			if sum > 25 || guards > 2 || !errors.Is(err, fault.ErrBusy) {
				t.Errorf("minute %d: %d create packets at %d guards and %v, want at most 25 at 2 and busy", i+1, sum, guards, err)
			}
		}
	})
}

func TestOneSlowNodeDoesNotDelayAReconnect(t *testing.T) {
	for _, busy := range []bool{false, true} {
		testenv.Bubble(t, func(t *testing.T) {
			m := memnet.New(1)
			c := startClusterOn(t, m, 5, []int{0, 1, 2})
			m.Shape(memnet.Quality{Delay: 5 * time.Millisecond})
			n, _ := c.connect(t.TempDir(), c.mailboxIn(0, 0), nil)
			if busy {
				slowNeighbour(t, c.nodes...)
			}
			all := func() time.Duration {
				began := time.Now()
				var wg sync.WaitGroup
				for i := range 8 {
					wg.Go(func() { timed(t, n, purposeSend, c.mailboxIn(0, byte(i))) })
				}
				wg.Wait()
				return time.Since(began)
			}
			all()
			n.mu.Lock()
			for _, g := range n.guards {
				g.conn.Close()
			}
			n.mu.Unlock()
			if took := all(); took > 6*time.Second {
				t.Errorf("busy %v: eight circuits took %v, want at most 6 s", busy, took)
			}
		})
	}
}

func TestBrokenSwarmLeavesBudgetForTheInbox(t *testing.T) {
	for _, busy := range []bool{false, true} {
		testenv.Bubble(t, func(t *testing.T) {
			m := memnet.New(1)
			c := startClusterOn(t, m, 6, []int{0, 1, 2}, []int{3, 4, 5})
			m.Shape(memnet.Quality{Delay: 5 * time.Millisecond})
			own := c.mailboxIn(0, 0)
			n, _ := c.connect(t.TempDir(), own, nil)
			timed(t, n, PurposeInbox, own)
			if busy {
				slowNeighbour(t, c.nodes...)
			}
			for _, o := range c.nodes[3:] {
				c.change(o, func(g *testNode) { g.says = refusal(fault.New(fault.Unavailable, "", "no leader")) })
			}
			for i := range 5 {
				go tryFor(t, n, purposeSend, c.mailboxIn(1, byte(i)), time.Hour)
			}
			time.Sleep(30 * time.Second)
			for range 2 {
				ci, _ := n.circuit(t.Context(), n.keyFor(PurposeInbox, own))
				ci.end(errors.New("lost"))
				began := time.Now()
				tryFor(t, n, PurposeInbox, own, 10*time.Minute)
				if took := time.Since(began); took > 6*time.Second {
					t.Errorf("busy %v: the inbox is back after %v, want at most 6 s", busy, took)
				}
				time.Sleep(repeatWithin)
			}
		})
	}
}

func TestVanishedGuardOfABusyClusterIsReplaced(t *testing.T) {
	for busy, want := range map[bool]time.Duration{false: 7 * time.Second, true: 16 * time.Second} {
		testenv.Bubble(t, func(t *testing.T) {
			m := memnet.New(1)
			c := startClusterOn(t, m, 7, []int{0, 1, 2})
			m.Shape(memnet.Quality{Delay: 5 * time.Millisecond})
			n, _ := c.connect(t.TempDir(), c.mailboxIn(0, 0), nil)
			if busy {
				slowNeighbour(t, c.nodes...)
			}
			p, _ := timed(t, n, purposeSend, c.mailboxIn(0, 1))
			m.Partition(c.node(p[0]).host)
			_, took := timed(t, n, purposeSend, c.mailboxIn(0, 1))
			if took > want {
				t.Errorf("busy %v: the request took %v, want at most %v", busy, took, want)
			}
		})
	}
}
