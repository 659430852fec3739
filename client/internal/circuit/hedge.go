package circuit

import (
	"context"
	"errors"
	"time"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/onionrouter/onion"
)

// A circuit that takes much longer to build than a healthy path is hedged with a second, and then a third.
// The second uses the same guard with other nodes, since a silent node after the guard must not move a client
// to another guard. Only the third uses the second guard, and only if an earlier circuit has provided a
// baseline. Each wait starts when the guard has the create packet, so a slow or dead line triggers no hedge.
const (
	hedgeMin   = 400 * time.Millisecond
	hedgeFirst = time.Second // before any circuit has measured the links between nodes
)

// hedgeAfter returns how long to wait before hedging.
func (n *Network) hedgeAfter() time.Duration {
	expected := time.Duration(n.built.Load())
	if expected == 0 { // assume that the other links are like the client's
		return max(hedgeFirst, slowness*onion.Hops*n.line.trip())
	}
	return max(hedgeMin, 2*expected) + n.line.delay()
}

type attempt struct {
	c   *openCircuit
	err error
}

// build builds one circuit to the mailbox's swarm, hedging if it is slow, and returns the first that
// succeeds. The others run to completion, so that their guards are credited or blamed. All errors except
// those of the disk and the clock are Unavailable.
func (n *Network) build(ctx context.Context, k key) (*openCircuit, error) {
	first, err := n.plan(ctx, k, ident.NodeID{})
	if err != nil {
		return nil, err
	}
	if err := n.pace(ctx, first.view.dir); err != nil {
		return nil, err
	}
	n.yieldToInbox(ctx, k, first)
	results := make(chan attempt, 3)
	running := 0
	begin := func(p *plan) {
		n.makeRoom()
		if n.spawn(func() {
			c, err := n.follow(n.ctx, k, p)
			n.made()
			results <- attempt{c, err}
		}) {
			running++
		} else {
			n.made()
		}
	}
	defer func() {
		left := running
		n.spawn(func() {
			for range left {
				if a := <-results; a.c != nil && (ctx.Err() == nil || !n.keepLate(k, a.c)) {
					a.c.retire()
				}
			}
		})
	}()
	first.early = n.mayOpenEarly(k)
	begin(first)
	arrived := first.arrived
	var slow <-chan time.Time
	hedges := make(chan *plan, 1)
	hedging, stop := context.WithCancel(ctx)
	defer stop()
	sameGuard := true
	err = errClosed
	for running > 0 {
		select {
		case a := <-results:
			running--
			if a.err == nil {
				return a.c, nil
			}
			if err = a.err; errors.As(err, new(*guardRefusal)) {
				return nil, err // the other attempts would be refused too
			}
		case <-arrived:
			arrived, slow = nil, time.After(n.hedgeAfter())
		case <-slow:
			n.spawn(func() { hedges <- n.planHedge(hedging, k, first, sameGuard) }) // it may wait for a guard
		case p := <-hedges:
			if p != nil {
				begin(p)
				if sameGuard && n.built.Load() != 0 {
					arrived = p.arrived
				}
			}
			sameGuard = false
		case <-ctx.Done():
			return nil, fault.Wrap(fault.Unavailable, "build circuit", ctx.Err())
		}
	}
	return nil, err
}

// planHedge chooses an alternative to the path of first. It returns nil if there is none, the line has
// failed, or the budget allows none.
func (n *Network) planHedge(ctx context.Context, k key, first *plan, sameGuard bool) *plan {
	if !n.mayHedge() {
		return nil
	}
	var guard ident.NodeID
	skip := rolesAfterGuard(first.path)
	if !sameGuard {
		if guard = first.guard.id; !n.responds(ctx, first.guard, first.conn) {
			return nil
		}
		skip = []nodeRole{asRelay(guard), asStorage(guard)}
	}
	p, err := n.plan(ctx, k, guard, skip...)
	if err != nil {
		return nil
	}
	return p
}
