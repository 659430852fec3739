package circuit

import (
	"context"
	"time"
)

// A circuit carries at most onion.MaxStreams requests and one window of its guard at a time, which bounds what
// it costs the nodes. A long, fast path needs more than that, and gets more circuits to the same replica.
const (
	maxParallel = 4
	busyStreams = 3 // transfers on a circuit that take about as long as building another
	spreadTrip  = 20 * time.Millisecond
)

// spread returns the circuit for a large transfer: first, which is that of k, or a less busy one beside it. The
// caller calls done when the transfer is over.
func (n *Network) spread(ctx context.Context, k key, first *openCircuit) (c *openCircuit, done func()) {
	up, down := n.line.windows()
	n.mu.Lock()
	best, bestKey := n.slotLocked(k), k
	least := best.load
	// A circuit that is made to end at the guard would go through another guard.
	if first.trip() >= spreadTrip && max(up, down) >= firstUp && first.path.Storage != first.path.Guard {
		k.storage = first.path.Storage
		for k.parallel = 1; k.parallel < maxParallel && least > 0; k.parallel++ {
			s := n.slotLocked(k)
			load := s.load
			if s.current() == nil {
				load += busyStreams - 1
			}
			if load < least {
				best, bestKey, least = s, k, load
			}
		}
	}
	best.load++
	n.mu.Unlock()
	if c = first; bestKey.parallel > 0 {
		if other, err := n.fill(ctx, bestKey, best); err == nil {
			c = other
		}
	}
	return c, func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		best.load--
	}
}
