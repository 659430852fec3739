package rpc

import (
	"net"
	"runtime"
	"sync"
)

// maxCoalesced is how many bytes may wait for the network before Write does.
const maxCoalesced = 256 << 10

// coalescing is a connection whose writes leave together: a write to a socket, and the wake-up of who reads
// it, cost more than all else that a relay does with a cell. Nothing waits for a timer. What was written
// leaves once the goroutines that can run have had their turn; what has not left at Close is lost.
type coalescing struct {
	net.Conn
	ended chan struct{} // closed when flush has returned

	mu      sync.Mutex
	changed sync.Cond // of the two below
	waiting []byte
	err     error // nothing leaves any more
}

func coalesce(c net.Conn) *coalescing {
	out := &coalescing{Conn: c, ended: make(chan struct{})}
	out.changed.L = &out.mu
	go out.flush()
	return out
}

// Write returns the error of an earlier write, if any.
func (c *coalescing) Write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for len(c.waiting) >= maxCoalesced && c.err == nil {
		c.changed.Wait()
	}
	if c.err != nil {
		return 0, c.err
	}
	c.waiting = append(c.waiting, p...)
	c.changed.Broadcast()
	return len(p), nil
}

func (c *coalescing) flush() {
	defer close(c.ended)
	for batch := c.next(nil); batch != nil; batch = c.next(batch) {
		if _, err := c.Conn.Write(batch); err != nil {
			_ = c.end(err) // so that who reads hears of it
		}
	}
}

// next waits for something to write, and takes it in exchange for a buffer; nil: the connection has ended.
func (c *coalescing) next(spare []byte) (batch []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for len(c.waiting) == 0 && c.err == nil {
		c.changed.Wait()
	}
	if c.err != nil {
		return nil
	}
	c.mu.Unlock()
	runtime.Gosched()
	c.mu.Lock()
	batch, c.waiting = c.waiting, spare[:0]
	c.changed.Broadcast()
	return batch
}

func (c *coalescing) end(why error) error {
	c.mu.Lock()
	if c.err == nil {
		c.err = why
	}
	c.changed.Broadcast()
	c.mu.Unlock()
	return c.Conn.Close()
}

func (c *coalescing) Close() error {
	err := c.end(net.ErrClosed)
	<-c.ended
	return err
}
