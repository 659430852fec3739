package netfault

import (
	"context"
	"net/netip"

	"github.com/starling-swarm/starling/internal/transport/machinenet"
)

// resolver is a Network with host names of its own.
type resolver interface {
	LookupNetIP(ctx context.Context, network, host string) ([]netip.Addr, error)
}

// Lookup returns the addresses of a host. It uses the machine's resolver, unless the network under s has the method
// LookupNetIP of net.Resolver.
func Lookup(ctx context.Context, s *Switch, host string) ([]netip.Addr, error) {
	if r, ok := s.Under().(resolver); ok {
		return r.LookupNetIP(ctx, "ip", host)
	}
	return machinenet.LookupNetIP(ctx, "ip", host)
}
