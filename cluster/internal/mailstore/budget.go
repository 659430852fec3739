package mailstore

import (
	"sync/atomic"

	"github.com/starling-swarm/starling/cluster/internal/disk"
)

// Budget is memory for changes that are not in their files yet, which the stores of a node share evenly. The
// more changes a flush has, the more of them meet in one page of the tree, or came and went.
type Budget struct {
	// Bytes may come together in all stores before they are written. While that lasts twice as many may come,
	// and a crash leaves all of them to replay.
	Bytes int

	stores atomic.Int64
}

// Bytes of a store's share.
const (
	minShare = 1 << 20 // however many stores there are
	lowShare = 4 << 20 // at most, on a disk that fills up: the flush has to fit
)

// share returns how many bytes of changes may come together before they are written.
func (s *Store) share() int {
	b := s.budget
	share := max(b.Bytes/int(max(b.stores.Load(), 1)), min(b.Bytes, minShare))
	if s.pending.disk.Room().Level >= disk.Low {
		return min(share, lowShare)
	}
	return share
}
