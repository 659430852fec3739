package rpc

import (
	"net"
	"time"
)

const (
	// firstWindow is TCP's initial congestion window of ten segments, in bytes.
	firstWindow = 10 * 1_448
	// corkShare is the share of a round trip for which a write of the first flight waits for others.
	corkShare = 16
	maxCork   = 2 * time.Millisecond // more would make a fast line seem slow to the first circuit
)

// firstFlight is a client's connection below TLS. It joins the writes that follow the handshake, because TCP's first window
// counts segments, and the small records with which TLS and HTTP/2 begin would use up half of it.
type firstFlight struct {
	net.Conn

	turn    chan struct{} // guards the fields below; not a mutex, because its holder may wait for the network
	hello   time.Time     // when the ClientHello was written
	until   time.Time     // end of the first flight; zero before it
	cork    time.Duration
	pending []byte
}

func withFirstFlight(c net.Conn) *firstFlight {
	return &firstFlight{Conn: c, turn: make(chan struct{}, 1)}
}

// Write may return before p is sent. If sending fails later, the connection is closed.
func (c *firstFlight) Write(p []byte) (int, error) {
	c.turn <- struct{}{}
	defer func() { <-c.turn }()
	now := time.Now()
	if c.hello.IsZero() {
		c.hello = now
	} else if c.until.IsZero() { // the node has answered
		trip := now.Sub(c.hello)
		c.until, c.cork = now.Add(trip/2), min(trip/corkShare, maxCork)
	}
	corked := now.Before(c.until) && c.cork >= time.Millisecond
	if !corked && len(c.pending) == 0 {
		return c.Conn.Write(p)
	}
	if len(c.pending) == 0 {
		time.AfterFunc(c.cork, c.uncork)
	}
	c.pending = append(c.pending, p...)
	if corked && len(c.pending) < firstWindow {
		return len(p), nil
	}
	c.until = now
	if err := c.flush(); err != nil {
		return 0, err
	}
	return len(p), nil
}

func (c *firstFlight) uncork() {
	c.turn <- struct{}{}
	defer func() { <-c.turn }()
	if err := c.flush(); err != nil {
		_ = c.Conn.Close()
	}
}

func (c *firstFlight) flush() error {
	if len(c.pending) == 0 {
		return nil
	}
	_, err := c.Conn.Write(c.pending)
	c.pending = nil
	return err
}
