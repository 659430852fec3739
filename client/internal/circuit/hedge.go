package circuit

import (
	"context"
	"errors"
	"time"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/onionrouter/onion"
)

// A circuit that takes much longer than a path of healthy nodes gets another one begun beside it, and then a
// third. The second goes through the same guard over other nodes, since one that is silent behind it must not
// bring a client to another guard. Only the third goes through the second guard, and only if an earlier circuit
// has shown what is normal. Each wait begins when the guard has the create packet, so a line that is slow or
// down causes neither.
const (
	hedgeMin   = 400 * time.Millisecond
	hedgeFirst = time.Second // before any circuit has measured the links between nodes
)

// hedgeAfter returns that wait.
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

// build makes one circuit to the mailbox's swarm. If it is slow, others are begun, and the first that stands
// is taken; the rest are watched to their ends, so that their guards get what they deserve. Errors but those
// of the disk and of the clock are Unavailable.
func (n *Network) build(ctx context.Context, k key) (*openCircuit, error) {
	first, err := n.plan(ctx, k, ident.NodeID{})
	if err != nil {
		return nil, err
	}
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
				if a := <-results; a.c != nil {
					a.c.retire()
				}
			}
		})
	}()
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
				return nil, err // the others would only repeat it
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

// planHedge chooses a path beside first, or returns nil if there is none or the line has failed meanwhile.
func (n *Network) planHedge(ctx context.Context, k key, first *plan, sameGuard bool) *plan {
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
