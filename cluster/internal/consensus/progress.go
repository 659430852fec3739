package consensus

import (
	"net"
	"sync"
	"time"
)

const (
	// writeStep is the maximum number of bytes written under one deadline.
	writeStep = 256 << 10
	// Bytes that were written may still wait in socket buffers, where their progress cannot be seen. Up to
	// maxBuffered of them get the time that they take at slowestRate, in bytes a second.
	maxBuffered = 4 << 20
	slowestRate = 100 << 10
)

// progressConn is a connection to a peer that extends its deadlines while data flows. Raft gives every call
// rpcTimeout regardless of size, and a call may hold 64 entries, so on a slow link it would be retried
// forever. Deadlines are only ever extended, and none applies unless one was set.
type progressConn struct {
	net.Conn

	mu              sync.Mutex
	readBy, writeBy time.Time
	// Bytes written since the last read, and between the last two reads: in a pipeline, a response does not
	// confirm the message that followed its request.
	written, writtenBefore int
}

func (c *progressConn) SetDeadline(t time.Time) error {
	return c.update(func() { c.readBy, c.writeBy = t, t })
}

func (c *progressConn) SetReadDeadline(t time.Time) error { return c.update(func() { c.readBy = t }) }

func (c *progressConn) SetWriteDeadline(t time.Time) error { return c.update(func() { c.writeBy = t }) }

func (c *progressConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 {
		c.mu.Lock()
		c.writtenBefore, c.written = c.written, 0
		c.mu.Unlock()
	}
	return n, err
}

func (c *progressConn) Write(p []byte) (n int, err error) {
	for n < len(p) && err == nil {
		step := min(len(p)-n, writeStep)
		if err := c.update(func() { c.written += step }); err != nil {
			return n, err
		}
		step, err = c.Conn.Write(p[n : n+step])
		n += step
	}
	return n, err
}

// update applies change and sets the deadlines of the underlying connection. Small messages extend nothing,
// so that a stream of them does not hide a dead link.
func (c *progressConn) update(change func()) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	change()
	if pending := min(c.written+c.writtenBefore, maxBuffered); pending >= slowestRate {
		due := time.Now().Add(rpcTimeout + time.Duration(pending)*time.Second/slowestRate)
		for _, by := range []*time.Time{&c.readBy, &c.writeBy} {
			if !by.IsZero() && by.Before(due) {
				*by = due
			}
		}
	}
	if err := c.Conn.SetReadDeadline(c.readBy); err != nil {
		return err
	}
	return c.Conn.SetWriteDeadline(c.writeBy)
}
