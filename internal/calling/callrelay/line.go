package callrelay

import (
	"context"
	"errors"
	"net"
	"sync"
	"syscall"
	"time"

	"github.com/starling-swarm/starling/internal/calling/callwire"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/notify"
	"github.com/starling-swarm/starling/internal/retry"
)

const (
	greetEvery  = 200 * time.Millisecond // while nothing arrives
	keepAlive   = 2 * time.Second        // otherwise
	tlsAfter    = 300 * time.Millisecond // the head start of UDP
	searchAfter = 600 * time.Millisecond // of silence, beyond the round-trip time
	searchFor   = 5 * time.Second
)

func soon() time.Time { return time.Now().Add(greetEvery) }

// A Dialer opens connections to a node's call relay.
type Dialer struct {
	// UDP returns a connected socket. If it is nil, only TLS is used.
	UDP func(ctx context.Context, addr string) (net.Conn, error)
	// TLS returns a connection that is pinned to the node.
	TLS func(ctx context.Context, node *directory.Node) (net.Conn, error)
}

// A line keeps one working connection to a relay. It greets the relay on every address by UDP, then by TLS,
// and keeps the connection that answers first. After silence it searches again, which also follows a change
// of the local address.
type line struct {
	dialer  Dialer
	node    *directory.Node
	greet   func() []byte
	receive func([]byte) bool // reports whether the datagram came from the relay

	wg      sync.WaitGroup
	pending chan []byte // sent before the first connection was chosen

	mu         sync.Mutex
	conns      map[net.Conn]time.Time // with the time at which each was opened
	chosen     net.Conn
	rtt        time.Duration // an upper bound, taken when the connection was chosen
	heard      time.Time
	greeted    time.Time
	maintained time.Time
	searched   time.Time
	searching  context.Context
	stopSearch context.CancelFunc // nil unless a search is running
}

func newLine(d Dialer, node *directory.Node, greet func() []byte, receive func([]byte) bool) *line {
	return &line{dialer: d, node: node, greet: greet, receive: receive, conns: map[net.Conn]time.Time{},
		pending: make(chan []byte, maxQueued)}
}

// run maintains the line until ctx ends, and then closes it.
func (l *line) run(ctx context.Context) {
	tick := time.NewTicker(greetEvery)
	defer tick.Stop()
	for ctx.Err() == nil {
		l.maintain(ctx)
		select {
		case <-tick.C:
		case <-ctx.Done():
		}
	}
	l.mu.Lock()
	l.keepOnly(nil)
	l.mu.Unlock()
	l.wg.Wait()
}

func (l *line) maintain(ctx context.Context) {
	l.mu.Lock()
	defer l.mu.Unlock()
	silence := l.silence()
	l.maintained = time.Now()
	if !l.heard.IsZero() {
		l.heard = l.maintained.Add(-silence)
	}
	if l.stopSearch == nil && silence > searchAfter+l.rtt {
		l.searching, l.stopSearch = context.WithCancel(ctx)
		l.searched = time.Time{}
	}
	if l.stopSearch != nil && time.Since(l.searched) > searchFor {
		// Dials in progress continue, because a proxy may need longer than searchFor.
		l.closeUnchosen()
		l.search(l.searching)
	}
	if silence >= greetEvery/2 || time.Since(l.greeted) >= keepAlive {
		l.greeted = time.Now()
		for conn := range l.conns {
			_, _ = conn.Write(l.greet())
		}
	}
}

// silence returns how long the relay has not been heard. It omits the time for which maintain is overdue: a process
// that did not run, such as a browser's busy worker, has neither asked nor read. l.mu is held.
func (l *line) silence() time.Duration {
	if due := l.maintained.Add(greetEvery); !l.heard.IsZero() && time.Now().After(due) {
		return max(due.Sub(l.heard), 0)
	}
	return time.Since(l.heard)
}

// keepOnly ends the search and closes all other connections. l.mu is held.
func (l *line) keepOnly(keep net.Conn) {
	if l.stopSearch != nil {
		l.stopSearch()
	}
	l.chosen, l.stopSearch = keep, nil
	l.closeUnchosen()
}

func (l *line) closeUnchosen() {
	for conn := range l.conns {
		if conn != l.chosen {
			_ = conn.Close()
			delete(l.conns, conn)
		}
	}
}

// search opens new connections. l.mu is held.
func (l *line) search(ctx context.Context) {
	l.searched = time.Now()
	delay := time.Duration(0)
	if l.dialer.UDP != nil {
		delay = tlsAfter
		for _, addr := range directory.DirectAddrs(l.node.ClientAddrs) {
			l.wg.Go(func() {
				if conn, err := l.dialer.UDP(ctx, addr); err == nil {
					l.serve(ctx, conn)
				}
			})
		}
	}
	l.wg.Go(func() {
		if retry.Sleep(ctx, delay) != nil {
			return
		}
		if conn, err := l.dialer.TLS(ctx, l.node); err == nil {
			l.serve(ctx, newStream(conn, &l.wg))
		}
	})
}

// serve reads from a connection that a search has opened, until it is closed.
func (l *line) serve(search context.Context, conn net.Conn) {
	defer conn.Close()
	l.mu.Lock()
	late := search.Err() != nil
	if !late {
		l.conns[conn] = time.Now()
		_, _ = conn.Write(l.greet())
	}
	l.mu.Unlock()
	for buf := make([]byte, callwire.MaxDatagram+1); !late; {
		n, err := conn.Read(buf)
		switch {
		case errors.Is(err, syscall.ECONNREFUSED): // an ICMP error; the socket remains usable
		case err != nil:
			return
		case l.receive(buf[:n]):
			l.answered(conn)
		}
	}
}

func (l *line) answered(conn net.Conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	opened, open := l.conns[conn]
	if !open {
		return
	}
	l.heard = time.Now()
	if l.stopSearch == nil {
		return
	}
	if conn != l.chosen {
		l.rtt = min(time.Since(opened), time.Second)
	}
	l.keepOnly(conn)
	_, _ = conn.Write(l.greet())
	for len(l.pending) > 0 {
		_, _ = conn.Write(<-l.pending)
	}
}

// send transmits a datagram without blocking. It can be lost.
func (l *line) send(b []byte) {
	l.mu.Lock()
	conn := l.chosen
	if conn == nil {
		notify.Offer(l.pending, b)
	}
	l.mu.Unlock()
	if conn != nil {
		_, _ = conn.Write(b)
	}
}

// state returns for how long an answer has been overdue, and whether the line uses TLS.
func (l *line) state() (silence time.Duration, tls bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	_, tls = l.chosen.(*stream)
	return max(l.silence()-l.rtt, 0), tls
}
