package gossip

import (
	"context"
	"net"
	"net/netip"

	"github.com/starling-swarm/starling/internal/transport/machinenet"
)

// memberlist knows one address for each member, and a member with both address families announces its IPv4 address.
// A node that has only IPv6 therefore sends to another address of the member's host name.

// updateAliases finds a usable address for each member whose announced one this machine has no route to.
func (g *Gossip) updateAliases(ctx context.Context) {
	if g.cfg.HostOf == nil {
		return
	}
	aliases := make(map[string]string)
	for _, m := range g.Members() {
		announced, err := netip.ParseAddrPort(m.Addr)
		if err != nil || machinenet.HasRoute(announced.Addr()) {
			continue
		}
		_, port, _ := net.SplitHostPort(m.Addr)
		name := net.JoinHostPort(g.cfg.HostOf(m.Meta), port)
		others, _ := resolve(ctx, g.cfg.Switch, name) // the next round tries again
		for _, other := range others {
			if machinenet.HasRoute(other.Addr()) {
				aliases[m.Addr] = other.String()
			}
		}
	}
	g.socks.mu.Lock()
	defer g.socks.mu.Unlock()
	g.socks.aliases = aliases
}

// alias returns the address to use in place of an announced one.
func (s *sockets) alias(addr string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if other, ok := s.aliases[addr]; ok {
		return other
	}
	return addr
}
