package circuit

import (
	"context"
	"errors"
	"time"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// hedgeEvery is how long a circuit may take before another one is begun beside it, and then a third: longer
// than a path of healthy nodes takes, shorter than relays wait for each other. The second goes through the
// same guard over other nodes, since one that is silent behind it must not bring a client to another guard;
// only the third goes through the second guard.
const hedgeEvery = 400 * time.Millisecond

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
	slow := time.NewTicker(hedgeEvery + n.line.delay())
	defer slow.Stop()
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
		case <-slow.C:
			var p *plan
			var err error
			if sameGuard {
				sameGuard = false
				p, err = n.plan(ctx, k, ident.NodeID{}, rolesAfterGuard(first.path)...)
			} else {
				slow.Stop()
				g := first.guard.id
				p, err = n.plan(ctx, k, g, asRelay(g), asStorage(g))
			}
			if err == nil {
				begin(p)
			}
		case <-ctx.Done():
			return nil, fault.Wrap(fault.Unavailable, "build circuit", ctx.Err())
		}
	}
	return nil, err
}
