package mailstore

import (
	"sync/atomic"

	"github.com/starling-swarm/starling/cluster/internal/disk"
)

// Budget is the memory for unflushed changes, shared evenly by a node's stores. A larger flush is cheaper per
// change, because more changes share a page or cancel out.
type Budget struct {
	// Bytes is the total that all stores may buffer before they flush. Twice as much may accumulate during a
	// flush, and all of it is replayed after a crash.
	Bytes int

	stores atomic.Int64
}

// Limits on a store's share of the budget, in bytes.
const (
	minShare = 1 << 20 // however many stores there are
	lowShare = 4 << 20 // upper limit when disk space is low, so that the flush fits
)

// share returns how many bytes of changes the store may buffer before it flushes.
func (s *Store) share() int {
	b := s.budget
	share := max(b.Bytes/int(max(b.stores.Load(), 1)), min(b.Bytes, minShare))
	if s.pending.disk.Room().Level >= disk.Low {
		return min(share, lowShare)
	}
	return share
}
