//go:build !js

package callrelay

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"

	"github.com/starling-swarm/starling/internal/calling/callwire"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/ident"
)

// Probe greets another node's relay by UDP and TLS until UDP answers or ctx ends. If neither answers, running
// is false: the node is down or relays no calls, so nothing is known about its UDP port.
func (r *Relay) Probe(ctx context.Context, id ident.NodeID) (running, udp bool) {
	r.mu.Lock()
	t := r.trunkTo(callwire.PrefixOf(id))
	if t == nil {
		r.mu.Unlock()
		return false, false
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	var byUDP, byTLS atomic.Bool
	lines := []*line{
		t.newLine(Dialer{UDP: r.cfg.Dialer.UDP, TLS: func(context.Context, *directory.Node) (net.Conn, error) {
			return nil, errors.ErrUnsupported
		}}, func() { byUDP.Store(true); stop() }),
		t.newLine(Dialer{TLS: func(ctx context.Context, n *directory.Node) (net.Conn, error) {
			conn, err := r.cfg.Dialer.TLS(ctx, n)
			if err != nil && ctx.Err() == nil {
				stop()
			}
			return conn, err
		}}, func() { byTLS.Store(true) }),
	}
	r.mu.Unlock()
	var wg sync.WaitGroup
	for _, l := range lines {
		wg.Go(func() { l.run(ctx) })
	}
	wg.Wait()
	return byUDP.Load() || byTLS.Load(), byUDP.Load()
}
