package circuit

import (
	"context"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/starling-swarm/starling/internal/notify"
	"github.com/starling-swarm/starling/internal/transport/rpc"
)

// The route to the guard is looked up every routeTrips round trips, which is less than reconnecting takes.
const (
	routeTrips = 8
	routeMin   = 500 * time.Millisecond
	routeMax   = 2 * time.Second
)

// Only a ping tells a client that listens that its guard has vanished, and an idle client can afford one every rpc.KeepaliveTime.
// For activeFor after a push, when more are likely, it pings after activePing of silence. It does the same after a guard has
// said that the cluster is busy, because the answer then gets more time.
const (
	activeFor  = 10 * time.Second
	activePing = 2 * time.Second
)

// activity holds the time of the last push or report of load.
type activity struct {
	mu    sync.Mutex
	last  time.Time
	noted notify.Broadcast
}

func (a *activity) note() {
	a.mu.Lock()
	a.last = time.Now()
	a.mu.Unlock()
	a.noted.Fire()
}

// covers reports whether a silence that began at t gets an early ping.
func (a *activity) covers(t time.Time) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return t.Before(a.last.Add(activeFor))
}

// watch starts a search for a new connection to g when conn misses a ping or the local address has
// changed. It returns when conn has ended.
func (n *Network) watch(g *guard, conn *rpc.Conn) {
	defer conn.Close()
	to := conn.RemoteAddr().String()
	from := n.sourceFor(g.ctx, to)
	var pinged time.Time // the last early ping
	for {
		var active <-chan struct{}
		var wait time.Duration
		noted := n.activity.noted.Watch()
		heard := conn.Heard()
		switch {
		case pinged.After(heard):
			wait = n.answerWait() + n.guardDelay() - time.Since(pinged)
			wait = min(wait, activePing) // the answer starts the next silence
		case !n.activity.covers(heard): // gRPC sends the ping, after any report of load has expired
			active = noted
			wait = rpc.KeepaliveTime + n.answerWait() + n.line.delay() - time.Since(heard)
		default:
			wait = activePing - time.Since(heard)
			if wait <= 0 {
				// Unlike Network.ping, this ignores a report of load, which would cause the next early ping.
				n.spawn(func() { _ = conn.Ping(g.ctx) })
				pinged = time.Now()
				continue
			}
		}
		suspect := wait <= 0
		if from.IsValid() {
			wait = min(wait, max(routeMin, routeTrips*n.line.trip()), routeMax)
			if now := n.sourceFor(g.ctx, to); now.IsValid() && now != from {
				from, suspect = now, true
			}
		}
		var search <-chan struct{}
		var again <-chan time.Time
		if suspect {
			search = n.reconnect(g, conn)
		} else {
			again = time.After(wait)
		}
		select {
		case <-search:
		case <-again:
		case <-active:
		case <-conn.Done():
			return
		case <-g.ctx.Done():
			return
		}
	}
}

// sourceFor returns the address from which this machine would reach addr now. Connecting a UDP socket asks the
// routing table and sends nothing. The result is invalid if there is no route, or none that can change.
func (n *Network) sourceFor(ctx context.Context, addr string) netip.Addr {
	if to, err := netip.ParseAddrPort(addr); err != nil || to.Addr().IsLoopback() || n.cfg.DialUDP == nil {
		return netip.Addr{}
	}
	c, err := n.cfg.DialUDP(ctx, addr)
	if err != nil {
		return netip.Addr{}
	}
	defer c.Close()
	local, _ := c.LocalAddr().(*net.UDPAddr)
	return local.AddrPort().Addr()
}
