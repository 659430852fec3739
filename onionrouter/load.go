package onionrouter

import (
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/internal/transport/cellstream"
)

// A node under load tells its neighbours and clients that it is slow, so that they wait for their circuits instead of
// replacing them.

const (
	// slowRequest is the average duration of small requests from which the storage end counts as slow.
	slowRequest = 750 * time.Millisecond
	// smallRequest is the size in bytes up to which a request fits TCP's first window.
	smallRequest = 12 << 10
)

// Busy reports whether this node or a neighbour delays circuits because of load.
func (r *Router) Busy() bool {
	slow := func(l cellstream.Load) bool { return l.Slow || l.PeerSlow }
	return r.requests.slow() || slices.ContainsFunc(r.links.loads(), slow)
}

// isSlow is Busy without the word of neighbours, which would otherwise keep each other busy.
func (r *Router) isSlow() bool {
	return r.requests.slow() || slices.ContainsFunc(r.links.loads(), func(l cellstream.Load) bool { return l.Slow })
}

// LineFull reports whether cells have queued for most other nodes in the last half minute. The queues of one moment would
// mislead an operator, because the node drains them by holding back circuits.
func (r *Router) LineFull() bool {
	return r.links.most(func(l cellstream.Load) bool { return l.WasFull })
}

// lineFullNow reports whether cells queue for most other nodes.
func (r *Router) lineFullNow() bool {
	return r.links.most(func(l cellstream.Load) bool { return l.Full })
}

// most reports whether the loads of most other nodes match. One neighbour of several cannot cause that.
func (l *links) most(match func(cellstream.Load) bool) bool {
	all, matching := l.loads(), 0
	for _, load := range all {
		if match(load) {
			matching++
		}
	}
	return 2*matching > len(all)
}

// loads returns one Load for each node that has a link.
func (l *links) loads() (all []cellstream.Load) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, open := range l.open {
		var sum cellstream.Load
		for _, link := range open {
			one := link.Load()
			sum.Slow = sum.Slow || one.Slow
			sum.Full = sum.Full || one.Full
			sum.WasFull = sum.WasFull || one.WasFull
			sum.PeerSlow = sum.PeerSlow || one.PeerSlow
		}
		if len(open) > 0 {
			all = append(all, sum)
		}
	}
	return all
}

// requestTimes measures the storage end, which a slow disk or processor delays.
type requestTimes struct {
	mu      sync.Mutex
	average time.Duration
	last    time.Time
}

func (t *requestTimes) add(took time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.average += (min(took, 4*slowRequest) - t.average) / 16 // one slow request is no load
	t.last = time.Now()
}

func (t *requestTimes) slow() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.average >= slowRequest && time.Since(t.last) < cellstream.LoadMemory
}
