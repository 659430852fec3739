package circuit

import (
	"context"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// created counts the create packets that all nodes have served.
func (c *testCluster) created() (n uint64) {
	for _, node := range c.nodes {
		n += node.router.Stats().Created
	}
	return n
}

// keptGuard fails unless the client has only ever chosen one guard, and holds nothing against any node.
func keptGuard(t *testing.T, n *Network) {
	t.Helper()
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(n.guards) != 1 || len(n.penalties) != 0 || len(n.losses) != 0 {
		t.Errorf("got %d guards, %d passed over, %d suspect relays; want 1, 0, 0", len(n.guards),
			len(n.penalties), len(n.losses))
	}
}

func TestOutagesOfTheClientKeepItsGuard(t *testing.T) {
	testenv.Extended(t)
	for _, kind := range []string{"silence", "no route", "new address"} {
		t.Run(kind, func(t *testing.T) {
			bubble(t, func(t *testing.T, network *memnet.Network, _ func(*Config)) {
				c := startClusterOn(t, network, 6, []int{0, 1, 2}, []int{2, 3, 4})
				network.Shape(memnet.Quality{Delay: 40 * time.Millisecond})
				var unplugged atomic.Bool
				n, stop := c.connect(t.TempDir(), c.mailboxIn(0, 1), func(cfg *Config) {
					cfg.Dial = func(ctx context.Context, proto, addr string) (net.Conn, error) {
						if unplugged.Load() {
							return nil, syscall.ENETUNREACH
						}
						return c.dial(ctx, proto, addr)
					}
				})
				defer stop()
				m := c.mailboxIn(1, 1)
				timed(t, n, "first", m)
				for i, length := range []time.Duration{700, 2_300, 4_100, 9_000, 17_000, 60_000} {
					// Requests on open circuits and new circuits meet the outage at different stages.
					var requests sync.WaitGroup
					for j := range 4 {
						requests.Go(func() {
							time.Sleep(time.Duration(j) * 110 * time.Millisecond)
							timed(t, n, fmt.Sprint(j, i*(j%2)), m)
						})
					}
					time.Sleep(250 * time.Millisecond)
					network.Partition("client")
					unplugged.Store(kind == "no route")
					if kind != "silence" {
						network.Move("client")
					}
					time.Sleep(length * time.Millisecond)
					unplugged.Store(false)
					network.Heal()
					requests.Wait()
					keptGuard(t, n)
				}
			})
		})
	}
}

// The ping that measures the line can queue behind other create packets until after the response. If that time
// counted as the path's, a slow line would get the window of a long, fast one.
func TestQueueOnASlowLineIsNotTakenForDistance(t *testing.T) {
	bubble(t, func(t *testing.T, network *memnet.Network, over func(*Config)) {
		c := startClusterOn(t, network, 5, []int{0, 1, 2}, []int{2, 3, 4})
		c.connectPeers()
		network.Shape(memnet.Quality{Delay: 20 * time.Millisecond, Rate: 8_000}, "client")
		n, stop := c.connect(t.TempDir(), c.mailboxIn(0, 1), over)
		defer stop()
		m := c.mailboxIn(1, 1)
		timed(t, n, "first", m)
		var builds sync.WaitGroup
		for i := range 3 {
			builds.Go(func() {
				time.Sleep(time.Duration(i) * 100 * time.Millisecond)
				built, err := n.circuit(within(t), n.keyFor(fmt.Sprint(i), m))
				if err != nil {
					t.Error(err)
				} else if got := built.trip(); got > time.Second {
					t.Errorf("circuit %d: got a round trip of %v, want at most 1s", i, got)
				}
			})
		}
		builds.Wait()
	})
}

func TestSlowLinesBuildEachCircuitOnce(t *testing.T) {
	testenv.Slow(t)
	ms := time.Millisecond
	for name, q := range map[string]struct{ nodes, client memnet.Quality }{
		"all links 150 ms": {memnet.Quality{Delay: 150 * ms}, memnet.Quality{Delay: 150 * ms}},
		"distant nodes":    {memnet.Quality{Delay: 100 * ms}, memnet.Quality{Delay: 2 * ms}},
		"satellite":        {memnet.Quality{Delay: 20 * ms}, memnet.Quality{Delay: 700 * ms}},
		"32 kbit/s":        {memnet.Quality{Delay: 20 * ms}, memnet.Quality{Delay: 100 * ms, Rate: 4_000}},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, network *memnet.Network, over func(*Config)) {
				c := startClusterOn(t, network, 5, []int{0, 1, 2}, []int{2, 3, 4})
				c.connectPeers()
				network.Shape(q.nodes)
				network.Shape(q.client, "client")
				n, stop := c.connect(t.TempDir(), c.mailboxIn(0, 1), over)
				defer stop()
				const circuits = 3
				for i := range circuits {
					timed(t, n, fmt.Sprint(i), c.mailboxIn(1, 1))
				}
				if got := c.created(); got != 4*circuits {
					t.Errorf("got %d create packets at the nodes, want %d", got, 4*circuits)
				}
				keptGuard(t, n)
			})
		})
	}
}

func TestGuardThatVanishesIsLeft(t *testing.T) {
	bubble(t, func(t *testing.T, network *memnet.Network, over func(*Config)) {
		c := startClusterOn(t, network, 6, []int{0, 1, 2}, []int{2, 3, 4})
		n, stop := c.connect(t.TempDir(), c.mailboxIn(0, 1), over)
		defer stop()
		m := c.mailboxIn(1, 1)
		before, _ := timed(t, n, "send", m)
		network.Partition(c.node(before[0]).host)
		defer network.Heal()
		if after, took := timed(t, n, "send", m); after[0] == before[0] || took > 8*time.Second {
			t.Errorf("got guard %s after %v, want another than %s within 8 s", after[0].Short(), took,
				before[0].Short())
		}
	})
}

// silentAfter is a connection that delivers nothing after its first bytes.
type silentAfter struct {
	net.Conn
	left int
}

func (c *silentAfter) Read(p []byte) (int, error) {
	for {
		n, err := c.Conn.Read(p)
		if c.left -= n; c.left >= 0 {
			return n, err
		} else if err != nil {
			return 0, err
		}
	}
}

func TestGuardThatOnlyShakesHandsIsLeft(t *testing.T) {
	bubble(t, func(t *testing.T, network *memnet.Network, over func(*Config)) {
		c := startClusterOn(t, network, 6, []int{0, 1, 2}, []int{2, 3, 4})
		dir, own, m := t.TempDir(), c.mailboxIn(0, 1), c.mailboxIn(1, 1)
		n, stop := c.connect(dir, own, over)
		before, _ := timed(t, n, "send", m)
		stop()
		n, stop = c.connect(dir, own, func(cfg *Config) {
			cfg.Dial = func(ctx context.Context, proto, addr string) (net.Conn, error) {
				conn, err := c.dial(ctx, proto, addr)
				if err == nil && addr == c.node(before[0]).client {
					conn = &silentAfter{conn, 3_000} // more than a handshake, less than one and a CREATED
				}
				return conn, err
			}
		})
		defer stop()
		if after, _ := timed(t, n, "send", m); after[0] == before[0] {
			t.Error("got a circuit through the guard that is silent")
		}
	})
}

func TestSubscriptionEndsWhenItsConnectionMissesAKeepalive(t *testing.T) {
	bubble(t, func(t *testing.T, network *memnet.Network, over func(*Config)) {
		c := startClusterOn(t, network, 5, []int{0, 1, 2})
		own := c.mailboxIn(0, 1)
		n, stop := c.connect(t.TempDir(), own, over)
		defer stop()
		_, ended := subscribe(within(t), n, own, 0)
		time.Sleep(time.Second)
		network.Move("client") // without DialUDP, as when a router in between changes its address
		began := time.Now()
		<-ended
		if took := time.Since(began); took > 12*time.Second {
			t.Errorf("ended after %v, want at most 12 s", took)
		}
		timed(t, n, PurposeInbox, own)
		keptGuard(t, n)
	})
}

// connectPeers makes the connections between all nodes, as a cluster has them that has run for a while.
func (c *testCluster) connectPeers() {
	for _, from := range c.nodes {
		for _, to := range c.nodes {
			if cc, err := from.dialPeer(c.t.Context(), to.id); err == nil {
				cc.(through).ClientConnInterface.(interface{ Connect() }).Connect()
			}
		}
	}
	time.Sleep(time.Second)
}
