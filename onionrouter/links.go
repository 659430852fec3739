package onionrouter

import (
	"context"
	"errors"
	"net"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/transport/cellstream"
)

// Circuits between two nodes share a link, which the first circuit dials. A circuit that gets no link in time
// uses its own gRPC stream, as clients do. That fails as soon as gRPC knows that a node is down.
const (
	// Circuits wait this long for a link that is being dialed, which suffices between nearby nodes. Clients take
	// the wait for part of the path's round trip, so a longer one would make their uploads queue on slow lines.
	linkWait  = 10 * time.Millisecond
	linkRetry = 2 * time.Second // pause between two dials
	// After a link times out, circuits to that node fail at once for this long, or until there is a new link.
	// gRPC takes that long to notice the failure itself.
	linkSilent = 15 * time.Second
)

// links are a router's connections to other nodes.
type links struct {
	ctx  context.Context // ends when the router stops
	stop context.CancelFunc

	backlog cellstream.Backlog

	mu      sync.Mutex
	open    map[ident.NodeID][]*cellstream.Link // newest last; both ends may have dialed at once
	dialing map[ident.NodeID]context.Context    // done when circuits should stop waiting
	silent  map[ident.NodeID]time.Time          // when its last link timed out
}

func newLinks() *links {
	l := &links{open: map[ident.NodeID][]*cellstream.Link{}, dialing: map[ident.NodeID]context.Context{},
		silent: map[ident.NodeID]time.Time{}}
	l.ctx, l.stop = context.WithCancel(context.Background())
	return l
}

func (l *links) newest(node ident.NodeID) *cellstream.Link {
	l.mu.Lock()
	defer l.mu.Unlock()
	if open := l.open[node]; len(open) > 0 {
		return open[len(open)-1]
	}
	return nil
}

// remove forgets a link that has ended, and reports whether the node counts as silent now.
func (l *links) remove(node ident.NodeID, link *cellstream.Link, timedOut bool) (silent bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.open[node] = slices.DeleteFunc(l.open[node], func(o *cellstream.Link) bool { return o == link })
	if silent = timedOut && len(l.open[node]) == 0; silent {
		l.silent[node] = time.Now()
	}
	return silent
}

// isSilent reports whether a node's last link timed out recently.
func (l *links) isSilent(node ident.NodeID) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return time.Since(l.silent[node]) < linkSilent
}

// TakeLink takes over an authenticated connection to another node. Both ends open circuits on it, for hops 2 to 4.
func (r *Router) TakeLink(node ident.NodeID, conn net.Conn) {
	l, link := r.links, cellstream.NewLink(conn, &r.links.backlog)
	link.Slow = r.isSlow
	l.mu.Lock()
	running := r.spawn(func() {
		err := link.Run(l.ctx, r.servePeer)
		r.cfg.Logger.Debug("link ended", "node", node.Short(), "err", err)
		if l.remove(node, link, errors.Is(err, os.ErrDeadlineExceeded)) {
			r.linkTo(node)
		}
	})
	if running {
		delete(l.silent, node)
		l.open[node] = append(l.open[node], link)
	}
	l.mu.Unlock()
	if !running {
		_ = conn.Close()
	}
}

// linkTo returns the link to a node, dialing it if necessary. It returns nil if none is available in time.
func (r *Router) linkTo(node ident.NodeID) *cellstream.Link {
	l := r.links
	if link := l.newest(node); link != nil || r.cfg.DialLink == nil {
		return link
	}
	l.mu.Lock()
	waiting := l.dialing[node]
	if waiting == nil {
		var over context.CancelFunc
		waiting, over = context.WithTimeout(l.ctx, linkWait)
		l.dialing[node] = waiting
		r.running.Go(func() { r.dialLink(node, over) })
	}
	l.mu.Unlock()
	<-waiting.Done()
	return l.newest(node)
}

func (r *Router) dialLink(node ident.NodeID, over func()) {
	l := r.links
	if conn, err := r.cfg.DialLink(l.ctx, node); err == nil {
		r.TakeLink(node, conn)
	}
	over()
	select {
	case <-time.After(linkRetry):
	case <-l.ctx.Done():
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.dialing, node)
}
