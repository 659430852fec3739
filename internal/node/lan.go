package node

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/transport/machinenet"
)

// hairpinTimeout is how long a machine waits for a connection to its own public address.
const hairpinTimeout = 1500 * time.Millisecond

// sourceFor returns the address from which this machine reaches one of addrs, and whether that is private although
// the destination is not, as behind NAT. Nothing is sent.
func sourceFor(ctx context.Context, addrs []string) (source netip.Addr, translated bool, err error) {
	for _, addr := range addrs {
		host, _, _ := net.SplitHostPort(addr)
		var ips []netip.Addr
		ips, err = machinenet.LookupNetIP(ctx, "ip", host)
		for _, ip := range ips {
			if source, err = machinenet.SourceFor(ip); err == nil {
				return source, source.IsPrivate() && !ip.Unmap().IsPrivate(), nil
			}
		}
	}
	return source, false, fault.Wrap(fault.Unavailable, "find this machine's address", err)
}

// withLANAddress returns the client addresses of c. Behind a router that does not pass connections to its public
// address back inside, it adds the machine's private one, which users in the same network need.
func withLANAddress(ctx context.Context, c Config) []string {
	public, began := c.Advertise.Client, time.Now()
	source, translated, err := sourceFor(ctx, public)
	if err != nil || !translated {
		return public
	}
	l, err := machinenet.Listen("tcp", c.Listen.Client)
	if err != nil {
		return public // Site.check reports it
	}
	defer l.Close()
	ctx, cancel := context.WithTimeout(ctx, hairpinTimeout+time.Since(began)) // the dial repeats the lookup
	defer cancel()
	if conn, err := machinenet.DialContext(ctx, "tcp", public[0]); err == nil {
		_ = conn.Close()
		return public
	}
	_, port, _ := net.SplitHostPort(c.Listen.Client)
	return append(slices.Clip(public), net.JoinHostPort(source.String(), port))
}
