package circuit

import (
	"context"
	"slices"

	"github.com/starling-swarm/starling/internal/ident"
)

// Warm starts building the circuit that Do will use for a purpose and a mailbox, and returns immediately.
// With check it also builds one for Ask, to another replica that is not among besides; if there is none, to
// all others. A failure is left for the request to report.
func (n *Network) Warm(purpose string, mailbox ident.MailboxID, check bool, besides ...ident.NodeID) {
	k := n.keyFor(purpose, mailbox)
	n.mu.Lock()
	ready := n.pool[k] != nil && n.pool[k].current() != nil
	n.mu.Unlock()
	if !ready {
		n.warm(func(ctx context.Context) { _, _ = n.circuit(ctx, k) })
	}
	if check {
		n.warm(func(ctx context.Context) { n.warmCheck(ctx, k, mailbox, besides) })
	}
}

// warm runs build in the background. Before Run it only queues it, because Run owns every goroutine.
func (n *Network) warm(build func(context.Context)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	select {
	case <-n.started:
	default:
		n.early = append(n.early, build)
		return
	}
	if !n.closed {
		n.workers.Go(func() {
			ctx, cancel := context.WithTimeout(n.ctx, createMax)
			defer cancel()
			build(ctx)
		})
	}
}

// warmEarly starts what was queued before Run.
func (n *Network) warmEarly() {
	n.mu.Lock()
	early := n.early
	n.early = nil
	n.mu.Unlock()
	for _, build := range early {
		n.warm(build)
	}
}

// warmCheck builds the circuits for Ask in addition to that of k, as soon as the path of k is chosen.
func (n *Network) warmCheck(ctx context.Context, k key, mailbox ident.MailboxID, besides []ident.NodeID) {
	first, ok := n.awaitStorage(ctx, k)
	if !ok {
		return
	}
	swarm, _ := n.Directory().SwarmOf(mailbox)
	others := n.others(mailbox, swarm.Replicas, []ident.NodeID{first})
	if i := slices.IndexFunc(others, func(id ident.NodeID) bool { return !slices.Contains(besides, id) }); i >= 0 {
		others = others[i : i+1]
	}
	for _, id := range others {
		check := n.route(checkKey(mailbox, id))
		n.warm(func(ctx context.Context) { _, _ = n.circuit(ctx, check) })
	}
}

// awaitStorage is like storageOf, but waits until the path is chosen or ctx ends.
func (n *Network) awaitStorage(ctx context.Context, k key) (id ident.NodeID, ok bool) {
	for {
		planned := n.planned.Watch()
		if id, ok = n.storageOf(k); ok {
			return id, true
		}
		select {
		case <-planned:
		case <-ctx.Done():
			return id, false
		}
	}
}

// storageOf returns the replica at which the circuit of k ends, or will end once it is built.
func (n *Network) storageOf(k key) (id ident.NodeID, ok bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	switch s := n.pool[k]; {
	case s == nil:
	case s.current() != nil:
		id = s.c.path.Storage
	case len(s.lock) > 0:
		id = s.heading
	}
	return id, !id.IsZero()
}
