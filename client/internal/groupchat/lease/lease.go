// Package lease decides which groups a device follows at a time.
//
// A guard limits the circuits per client, and a circuit the subscriptions. A device with more groups than those allow
// follows them in rotation: the longest idle group yields to the longest waiting one. If all are busy, the group with
// the oldest lease yields.
package lease

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/internal/ident"
)

// maxLease is the multiple of Pool.least after which even a busy group yields.
const maxLease = 10

// A Pool leases circuits to groups. It is safe for concurrent use.
type Pool struct {
	most  func() int    // maximum number of groups followed at once
	least time.Duration // idle time after which a group yields

	mu      sync.Mutex
	held    map[ident.GroupID]*Lease
	waiting []*waiter   // in order of service
	timer   *time.Timer // runs arrange when a lease is due; nil: no waiters
}

// A Lease is a group's permission to hold a circuit.
type Lease struct {
	users int // subscriptions of the group
	began time.Time
	moved time.Time     // time of the last activity, initially began
	over  chan struct{} // closed when the group must yield
	ended bool
}

// Over returns a channel that is closed when the group must yield.
func (h *Lease) Over() <-chan struct{} { return h.over }

// NewPool returns a Pool for as many groups as most returns, which yield after they were idle for least.
func NewPool(most func() int, least time.Duration) *Pool {
	return &Pool{most: most, least: least, held: map[ident.GroupID]*Lease{}}
}

// waiter is a subscription that waits for a lease.
type waiter struct {
	id    ident.GroupID
	hurry bool
	ready chan *Lease // receives one lease
}

// Acquire waits for a lease for the group. The caller must release it.
func (t *Pool) Acquire(ctx context.Context, id ident.GroupID) (*Lease, error) {
	t.mu.Lock()
	if h := t.held[id]; h != nil && !h.ended {
		h.users++
		t.mu.Unlock()
		return h, nil
	}
	w := &waiter{id: id, ready: make(chan *Lease, 1)}
	t.waiting = append(t.waiting, w)
	t.arrange()
	t.mu.Unlock()
	select {
	case h := <-w.ready:
		return h, nil
	case <-ctx.Done():
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.waiting = slices.DeleteFunc(t.waiting, func(o *waiter) bool { return o == w })
	select {
	case h := <-w.ready: // granted in the meantime
		t.leave(id, h)
	default:
		t.arrange()
	}
	return nil, ctx.Err()
}

// Release returns a lease to the pool.
func (t *Pool) Release(id ident.GroupID, h *Lease) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.leave(id, h)
}

func (t *Pool) leave(id ident.GroupID, h *Lease) {
	if h.users--; h.users == 0 {
		delete(t.held, id)
	}
	t.arrange()
}

// Touch records activity on a lease.
func (t *Pool) Touch(h *Lease) {
	t.mu.Lock()
	defer t.mu.Unlock()
	h.moved = time.Now()
}

// Hurry moves a waiting group to the front of the queue because the user is waiting for it.
func (t *Pool) Hurry(id ident.GroupID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if h := t.held[id]; h != nil && !h.ended {
		h.moved = time.Now()
		return
	}
	var first, rest []*waiter
	for _, w := range t.waiting {
		if w.hurry = w.hurry || w.id == id; w.hurry {
			first = append(first, w)
		} else {
			rest = append(rest, w)
		}
	}
	t.waiting = append(first, rest...)
	t.arrange()
}

// due returns the time at which a lease must yield to waiters.
func (t *Pool) due(h *Lease) time.Time {
	quiet, long := h.moved.Add(t.least), h.began.Add(maxLease*t.least)
	if long.Before(quiet) {
		return long
	}
	return quiet
}

// arrange grants free leases to waiters and, if waiters remain, ends the lease that is due first. t.mu must
// be held.
func (t *Pool) arrange() {
	now, most := time.Now(), t.most()
	var rest []*waiter
	for _, w := range t.waiting {
		h := t.held[w.id]
		switch {
		case h != nil && h.ended, h == nil && len(t.held) >= most:
			rest = append(rest, w)
			continue
		case h == nil:
			h = &Lease{began: now, moved: now, over: make(chan struct{})}
			t.held[w.id] = h
		}
		h.users++
		w.ready <- h
	}
	t.waiting = rest
	if t.timer != nil {
		t.timer.Stop()
		t.timer = nil
	}
	if len(t.waiting) == 0 {
		return
	}
	var next *Lease
	for _, h := range t.held {
		if h.ended {
			return // its release calls arrange again
		}
		if next == nil || t.due(h).Before(t.due(next)) {
			next = h
		}
	}
	if left := t.due(next).Sub(now); left > 0 && !t.waiting[0].hurry {
		t.timer = time.AfterFunc(left, func() {
			t.mu.Lock()
			defer t.mu.Unlock()
			t.arrange()
		})
		return
	}
	next.ended = true
	close(next.over)
}
