package circuit

import (
	"context"
	"net"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestRecheckEndsThePauseOfALongOutage(t *testing.T) {
	testenv.Slow(t)
	bubble(t, func(t *testing.T, network *memnet.Network, _ func(*Config)) {
		c := startClusterOn(t, network, 4, []int{0, 1, 2})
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
		timed(t, n, "first", c.mailboxIn(0, 1))
		n.Recheck()
		timed(t, n, "after a needless check", c.mailboxIn(0, 1))
		keptGuard(t, n)

		unplugged.Store(true)
		n.mu.Lock()
		var g *guard
		for _, only := range n.guards {
			g = only
		}
		conn := g.conn
		n.mu.Unlock()
		_ = conn.Close()
		found := n.reconnect(g, conn)
		time.Sleep(5*time.Minute + time.Second)
		unplugged.Store(false)
		began := time.Now()
		n.Recheck()
		<-found
		if took := time.Since(began); took > 100*time.Millisecond {
			t.Errorf("reconnected after %v of fake time, want at once", took)
		}
	})
}
