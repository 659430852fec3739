package circuit

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/transport/machinenet"
	"github.com/starling-swarm/starling/internal/transport/rpc"
)

// Silence alone proves nothing about a guard: the client's own line may be down or slow. No node is therefore
// blamed unless the guard responds on the connection, and an unreachable guard is abandoned only if another
// node responds both before and after an attempt to reach it.

const (
	// lineTrips is the timeout for a response from the guard, in round-trip times.
	lineTrips = 4
	// answerMin is the minimum of that timeout; TCP needs most of it to retransmit a lost segment.
	answerMin = time.Second
	// suspectTrips is the multiple of that timeout for which a silent connection is kept if there is no
	// other.
	suspectTrips = 4

	// The pause between two dials grows with the outage, so that the delay after it stays a small share of it.
	redialMin   = 500 * time.Millisecond
	redialMax   = 10 * time.Second
	redialShare = 60

	// A guard is penalized once guardDrops connections in a row ended within shortLife and served no request.
	guardDrops = 3
	shortLife  = 30 * time.Second
)

// errReplan means that the caller must pick a guard again.
var errReplan = errors.New("choose the guard again")

// dial calls Config.Dial and measures the round trip of the line.
func (n *Network) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	dial := n.cfg.Dial
	if dial == nil {
		dial = machinenet.DialContext
	}
	began := time.Now()
	var took time.Duration
	c, err := dial(machinenet.WithDialTime(ctx, &took), network, addr)
	if err == nil {
		n.line.noteTrip(max(took, time.Since(began)))
	}
	return c, err
}

// answerWait is how long the guard may take to answer on an idle line.
func (n *Network) answerWait() time.Duration { return max(answerMin, lineTrips*n.line.trip()) }

// reach returns the connection to g, and waits for one if necessary. Errors: errReplan, Unavailable (ctx
// ended).
func (n *Network) reach(ctx context.Context, g *guard) (*rpc.Conn, error) {
	n.mu.Lock()
	conn, fresh := g.conn, n.fresh
	n.mu.Unlock()
	if conn.Alive() {
		return conn, nil
	}
	select {
	case <-n.reconnect(g, conn):
	case <-fresh: // the guard may have moved
	case <-ctx.Done():
		n.mu.Lock()
		defer n.mu.Unlock()
		return nil, fault.Wrap(fault.Unavailable, "reach guard", errors.Join(g.trouble, ctx.Err()))
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if !g.up() {
		return nil, errReplan
	}
	return g.conn, nil
}

// reconnect starts a search for a connection to g to replace old, which is nil, closed or silent. The
// returned channel is closed once there is a new connection, old responds again, or g is penalized.
func (n *Network) reconnect(g *guard, old *rpc.Conn) <-chan struct{} {
	n.mu.Lock()
	defer n.mu.Unlock()
	if g.search != nil {
		return g.search
	}
	done := make(chan struct{})
	if n.closed || g.conn != old {
		close(done)
		return done
	}
	g.search = done
	n.workers.Go(func() {
		defer close(done)
		conn, dead := n.search(g, old)
		if n.adopt(g, conn, dead) {
			n.savePenalties()
		}
	})
	return done
}

// adopt applies the result of a search and reports whether g was penalized.
func (n *Network) adopt(g *guard, conn *rpc.Conn, dead bool) (penalized bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	g.search = nil
	if conn == nil && !dead {
		return false
	}
	if old := g.conn; old != nil {
		g.drops++
		if old.Heard().Sub(old.Opened()) > shortLife {
			g.drops = 0
		}
		_ = old.Close()
		n.line.forget()
	}
	g.conn = conn
	if conn != nil {
		if dead = g.drops >= guardDrops; dead || n.closed {
			g.conn = nil
			_ = conn.Close()
		} else {
			n.workers.Go(func() { n.watch(g, conn) })
		}
	}
	if dead {
		g.drops = 0
		n.penalizeGuard(g, "")
		// A relay that has no link to it would take seconds to find it dead.
		n.avoidLocked(asRelay(g.id), avoidSilent, ident.NodeID{})
		n.avoidLocked(asStorage(g.id), avoidSilent, ident.NodeID{})
	}
	return dead
}

// search dials g until it responds. It returns no connection if old responds first, g is dropped, or g is
// dead while the line works.
func (n *Network) search(g *guard, old *rpc.Conn) (conn *rpc.Conn, dead bool) {
	ctx, cancel := context.WithCancel(g.ctx)
	var tasks sync.WaitGroup
	defer tasks.Wait()
	defer cancel()
	began := time.Now()
	found, verdict := make(chan *rpc.Conn), make(chan struct{})
	failing, failed := context.WithCancel(ctx)
	defer failed()
	var shaking atomic.Int32 // attempts that have reached the host, and wait for its handshake
	try := func(ctx context.Context) {
		conn, err := n.connectCounting(ctx, g, &shaking)
		if err == nil {
			select {
			case found <- conn:
			case <-ctx.Done():
				_ = conn.Close()
			}
		} else if ctx.Err() == nil {
			n.mu.Lock()
			g.trouble, n.trouble = err, err
			n.mu.Unlock()
			failed()
		}
	}
	tasks.Go(func() {
		for time.Since(began) < n.answerWait() && sleep(failing, answerMin/4) {
		}
		if ctx.Err() == nil && !old.Alive() {
			n.suspectMove()
		}
		if n.provesDead(ctx, g, began, try) {
			close(verdict)
		}
	})
	if old.Alive() {
		tasks.Go(func() { _ = old.Ping(ctx) })
	}
	heard := func() bool { return old.Alive() && old.Heard().After(began) }
	for !heard() {
		if old != nil && time.Since(began) > suspectTrips*n.answerWait()+n.guardDelay() {
			_ = old.Close()
		}
		rechecked := n.rechecked.Watch()
		tasks.Go(func() { try(ctx) })
		// Further handshakes would only lengthen the queue of a host that is slow.
		pause := func() time.Duration { return retry.Backoff(2*int(shaking.Load()), n.redialPause(began), redialMax) }
		for dialed := time.Now(); time.Since(dialed) < pause() && !heard(); {
			select {
			case conn := <-found:
				if heard() {
					_ = conn.Close()
					return nil, false
				}
				return conn, false
			case <-rechecked:
				dialed = time.Time{}
			case <-verdict:
				return nil, !heard()
			case <-ctx.Done():
				return nil, false
			case <-time.After(min(pause()-time.Since(dialed), n.redialPause(began))): // a dial may have measured the line
			}
		}
	}
	return nil, false
}

// connectCounting connects to g. It adds one to shaking from the end of the dial until the end of the handshake.
func (n *Network) connectCounting(ctx context.Context, g *guard, shaking *atomic.Int32) (*rpc.Conn, error) {
	var counted atomic.Bool
	defer func() {
		if counted.Swap(true) {
			shaking.Add(-1)
		}
	}()
	return rpc.Connect(ctx, g.id, g.addrs, func(ctx context.Context, network, addr string) (net.Conn, error) {
		c, err := n.dial(ctx, network, addr)
		if err == nil && !counted.Swap(true) {
			shaking.Add(1)
		}
		return c, err
	})
}

// redialPause returns the time between two dials during an outage that started at began.
func (n *Network) redialPause(began time.Time) time.Duration {
	return min(max(redialMin, lineTrips*n.line.trip(), time.Since(began)/redialShare), redialMax)
}

// provesDead returns true once try has failed between two answers of other nodes, and false when ctx ends.
func (n *Network) provesDead(ctx context.Context, g *guard, began time.Time, try func(context.Context)) bool {
	defer n.refetch() // the directory may have its new address or state
	for ctx.Err() == nil {
		asked := time.Now()
		if n.probe(ctx, g.id) == nil {
			limited, cancel := context.WithTimeout(ctx, max(n.answerWait(), slowness*time.Since(asked)))
			try(limited)
			cancel()
			if n.probe(ctx, g.id) == nil {
				return true
			}
		}
		sleep(ctx, n.redialPause(began))
	}
	return false
}

// responds reports whether g answers on conn after everything that was sent before, so that the line is not
// the cause of a silence. It replaces a connection that is dead.
func (n *Network) responds(ctx context.Context, g *guard, conn *rpc.Conn) bool {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	began, answered := time.Now(), make(chan error, 1)
	if !n.spawn(func() { answered <- n.ping(ctx, g, conn) }) {
		return false
	}
	for {
		wait := n.answerWait() + n.guardDelay()
		select {
		case err := <-answered:
			if took := time.Since(began); err == nil && took < n.line.trip() { // the dial lost a packet
				n.line.noteTrip(took)
			}
			return conn.Alive() && ctx.Err() == nil
		case <-time.After(wait):
		}
		if min(time.Since(conn.Heard()), time.Since(began)) > (suspectTrips+1)*wait {
			_ = conn.Close() // no search closes a dedicated connection
		} else if time.Since(conn.Heard()) >= wait {
			n.reconnect(g, conn)
		} else if time.Since(began) > createMax { // it sends other data but withholds the response
			return true
		}
	}
}
