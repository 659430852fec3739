package circuit

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/internal/transport/rpc"
)

// A listener is a client that has just received a push, and sends nothing.
type listener struct {
	*Network
	cluster *testCluster
	links   *memnet.Network
	mailbox ident.MailboxID
	guard   ident.NodeID
	ended   <-chan error // of its subscription
	writes  atomic.Int32
}

type countedWrites struct {
	net.Conn
	writes *atomic.Int32
}

func (c countedWrites) Write(p []byte) (int, error) {
	c.writes.Add(1)
	return c.Conn.Write(p)
}

func startListener(t *testing.T, busy bool) *listener {
	l := &listener{links: memnet.New(1)}
	c := startClusterOn(t, l.links, 7, []int{0, 1, 2})
	l.links.Shape(memnet.Quality{Delay: 5 * time.Millisecond})
	l.cluster = c
	l.mailbox = c.mailboxIn(0, 1)
	l.Network, _ = c.connect(t.TempDir(), l.mailbox, func(cfg *Config) {
		cfg.Dial = func(ctx context.Context, proto, addr string) (net.Conn, error) {
			conn, err := c.dial(ctx, proto, addr)
			if err != nil {
				return nil, err
			}
			return countedWrites{conn, &l.writes}, nil
		}
	})
	if busy {
		slowNeighbour(t, c.nodes...)
	}
	var pushes <-chan envelope.Envelope
	pushes, l.ended = subscribe(t.Context(), l.Network, l.mailbox, 0)
	path, _ := timed(t, l.Network, PurposeInbox, l.mailbox)
	l.guard = path[0]
	<-pushes
	if busy {
		l.noteBusy(l.guard)
	}
	return l
}

func TestListenerReplacesAVanishedGuard(t *testing.T) {
	const step = 1300 * time.Millisecond // the guard vanishes at every stage between two pings
	for _, tt := range []struct {
		name        string
		busy        bool
		from, until time.Duration // since the push
		want        time.Duration
	}{
		{"after a push", false, 0, activeFor, 6 * time.Second},
		{"idle", false, activeFor, activeFor + rpc.KeepaliveTime, 15 * time.Second},
		{"busy", true, 0, busyLasts, 15 * time.Second},
	} {
		t.Run(tt.name, func(t *testing.T) {
			for quiet := tt.from; quiet < tt.until; quiet += step {
				testenv.Bubble(t, func(t *testing.T) {
					l := startListener(t, tt.busy)
					time.Sleep(quiet)
					l.links.Partition(l.cluster.node(l.guard).host)
					began := time.Now()
					<-l.ended
					pushes, _ := subscribe(t.Context(), l.Network, l.mailbox, 0)
					<-pushes
					if took := time.Since(began); took > tt.want {
						t.Errorf("%v after a push: got the next after %v, want at most %v", quiet, took, tt.want)
					}
				})
			}
		})
	}
}

func TestIdleListenerSendsOnlyKeepalives(t *testing.T) {
	for _, busy := range []bool{false, true} {
		testenv.Bubble(t, func(t *testing.T) {
			const keepalives = 6
			l := startListener(t, busy)
			time.Sleep(activeFor + activePing)
			l.writes.Store(0)
			time.Sleep(keepalives * rpc.KeepaliveTime)
			if got := l.writes.Load(); got > keepalives {
				t.Errorf("busy %v: got %d writes, want at most %d", busy, got, keepalives)
			}
		})
	}
}
