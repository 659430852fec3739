package rpc

import (
	"net"
	"runtime"
	"sync"
)

// maxCoalesced is the number of buffered bytes at which Write blocks.
const maxCoalesced = 256 << 10

// coalescing is a connection that batches writes: a socket write and the reader's wake-up cost more than all
// else that a relay does with a cell. It uses no timer, and flushes after yielding to the runnable goroutines.
// Data that is still buffered at Close is lost.
type coalescing struct {
	net.Conn
	ended chan struct{} // closed when flush has returned

	mu      sync.Mutex
	changed sync.Cond // signals a change of waiting or err
	waiting []byte
	err     error // sticky; nothing is written after it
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
			_ = c.end(err) // close, so that the reader sees the failure
		}
	}
}

// next waits for buffered data and returns it, leaving spare as the new buffer. It returns nil once closed.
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
