package cluster

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/gossip"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/internal/transport/netfault"
	"github.com/starling-swarm/starling/internal/transport/wire"
)

// slowResolver is a host that takes a while to look up a name.
type slowResolver struct {
	*memnet.Host
	network *memnet.Network
	takes   time.Duration
}

func (r slowResolver) LookupNetIP(ctx context.Context, _, host string) ([]netip.Addr, error) {
	if ip, err := netip.ParseAddr(host); err == nil {
		return []netip.Addr{ip}, nil
	}
	if err := retry.Sleep(ctx, r.takes); err != nil {
		return nil, err
	}
	return []netip.Addr{netip.MustParseAddr(r.network.Host(host).IP())}, nil
}

func (r slowResolver) DialContext(ctx context.Context, network, addr string) (net.Conn, error) {
	host, _, _ := net.SplitHostPort(addr)
	if _, err := r.LookupNetIP(ctx, "ip", host); err != nil {
		return nil, err
	}
	return r.Host.DialContext(ctx, network, addr)
}

func TestSlowResolverIsNoFirewall(t *testing.T) {
	testenv.Bubble(t, func(t *testing.T) {
		network, join := memnet.New(1), []string{"first:2"}
		on := func(host string, takes time.Duration) *netfault.Switch {
			return netfault.Over(slowResolver{network.Host(host), network, takes})
		}
		run := func(host string) *gossip.Gossip {
			g, err := gossip.New(gossip.Config{Node: ident.NodeIDOf([]byte(host)), Bind: ":2", Advertise: host + ":2",
				Join: join, Switch: on(host, 3*time.Second)})
			if err != nil {
				t.Fatal(err)
			}
			go func() { _ = g.Run(t.Context()) }()
			return g
		}
		run("first")
		second := run("second")
		time.Sleep(12 * time.Second)
		if got := second.Members(); len(got) != 1 {
			t.Errorf("got members %v, want the first node", got)
		}
		a := wire.Addrs{Client: join, Gossip: join[0]}
		if blocked := tryPorts(t.Context(), on("new", 3*time.Second), a); blocked != 0 {
			t.Errorf("got blocked ports %b, want none", blocked)
		}
		broken := on("new", time.Hour)
		var s Status
		s.addPorts(portChecks(ident.NodeID{}, ident.NodeID{1}, a, tryPorts(t.Context(), broken, a)))
		for _, said := range []any{checkGossip(t.Context(), &Config{Join: join, Faults: broken}), s.Problems} {
			if got := fmt.Sprint(said); !strings.Contains(got, "cannot resolve first") || strings.Contains(got, "firewall") {
				t.Errorf("got %s, want the resolver blamed", got)
			}
		}
	})
}
