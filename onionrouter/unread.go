package onionrouter

import (
	"context"
	"sync"
	"time"
)

// smallAnswer is the size in bytes up to which several responses may wait for a client at once. A circuit holds
// one larger response at a time, of at most maxAnswer, and a node as many as directory.Bounds.UnreadBytes
// allows. In addition, an unread circuit holds about 128 KiB in the windows of each link, plus what
// cellstream.Backlog allows, and 512 KiB more where two nodes use a gRPC stream instead of a link.
const smallAnswer = 64 << 10

// hold charges a large response to the circuit until release is called. If the node exceeds its limit, the
// circuit that holds the most is closed. On a tie, another circuit is closed rather than c.
func (r *Router) hold(c *circuit, n int) (release func()) {
	size := int64(n)
	c.held.Add(size)
	if r.held.Add(size) > int64(r.params().UnreadBytes) {
		r.mu.Lock()
		most := c
		for o := range r.live {
			if o.ctx.Err() == nil && o != c && o.held.Load() >= most.held.Load() {
				most = o
			}
		}
		r.mu.Unlock()
		most.cancel()
	}
	return func() {
		c.held.Add(-size)
		r.held.Add(-size)
	}
}

// stallAfter is how long a client may block a Send. Its circuit ends after at most twice that time.
const stallAfter = 30 * time.Second

// States of a Send.
const (
	sendNone  = iota
	sendBegun // started after the last call of endStalled
	sendOld   // started before it
)

// endStalled closes the circuits whose Send has been blocked since its previous call.
func (r *Router) endStalled() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for c := range r.live {
		if !c.sending.CompareAndSwap(sendBegun, sendOld) && c.sending.Load() == sendOld {
			c.cancel()
		}
	}
}

// credit is a flow control counter that never exceeds its initial value.
type credit struct {
	mu   sync.Mutex
	left int
	max  int
	more chan struct{} // signals that left is above zero; holds one
}

func newCredit(n int) *credit {
	c := &credit{left: n, max: n, more: make(chan struct{}, 1)}
	c.more <- struct{}{}
	return c
}

// acquire takes one credit, and waits for it if necessary.
func (c *credit) acquire(ctx context.Context) error {
	select {
	case <-c.more:
	case <-ctx.Done():
		return ctx.Err()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.left--
	c.signal()
	return nil
}

// add returns n credits.
func (c *credit) add(n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.left = min(c.max, c.left+max(0, n))
	c.signal()
}

func (c *credit) signal() {
	if c.left > 0 {
		select {
		case c.more <- struct{}{}:
		default:
		}
	}
}
