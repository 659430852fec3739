package circuit

import (
	"context"
	"net"
	"net/netip"
	"time"

	"github.com/starling-swarm/starling/internal/transport/rpc"
)

// The route to the guard is looked up every routeTrips round trips, which is less than reconnecting takes.
const (
	routeTrips = 8
	routeMin   = 500 * time.Millisecond
	routeMax   = 2 * time.Second
)

// watch starts a search for a new connection to g when conn misses a keepalive or the local address has
// changed. It returns when conn has ended.
func (n *Network) watch(g *guard, conn *rpc.Conn) {
	defer conn.Close()
	to := conn.RemoteAddr().String()
	from := n.sourceFor(g.ctx, to)
	for {
		wait := rpc.KeepaliveTime + n.answerWait() + n.guardDelay() - time.Since(conn.Heard())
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
