package onionrouter

import (
	"context"
	"errors"
	"net"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/internal/cellstream"
	"github.com/starling-swarm/starling/internal/ident"
)

// Circuits between two nodes share a link, which the first of them makes. One that finds none in time gets a
// gRPC stream of its own, as circuits of clients do. So a node of an earlier version is reached too, and one
// that is away fails as quickly as gRPC knows it.
const (
	linkWait  = 100 * time.Millisecond // how long circuits wait for a link that is being made
	linkRetry = 2 * time.Second        // between two attempts at one
	// Circuits to a node whose link fell silent fail at once, until there is a new link. gRPC needs so long to
	// notice the silence itself.
	linkSilent = 15 * time.Second
)

// links are a router's connections to other nodes.
type links struct {
	ctx  context.Context // ends when the router stops
	stop context.CancelFunc

	backlog cellstream.Backlog

	mu      sync.Mutex
	open    map[ident.NodeID][]*cellstream.Link // the newest last: both ends may have made one at a time
	dialing map[ident.NodeID]context.Context    // ends when circuits wait no longer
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

// TakeLink takes over an authenticated connection to another node, on which both open circuits: hops 2 to 4.
func (r *Router) TakeLink(node ident.NodeID, conn net.Conn) {
	l, link := r.links, cellstream.NewLink(conn, &r.links.backlog)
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

// linkTo returns the link to a node, which it makes if need be; nil: there is none now.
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
