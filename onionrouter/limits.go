package onionrouter

import (
	"context"
	"maps"
	"net/netip"
	"sync"
	"time"

	"github.com/starling-swarm/starling/internal/directory"
)

// Limits on what clients may ask of a guard. Opening a create packet costs 0.2 ms of a core, whether there is
// anything in it or not, so that nobody gets more of it than these allow: one connection 1 % of a core, one
// address 4 %, and a tenth of that with packets that do not open. Between nodes there are no such limits:
// every circuit was admitted by its guard.
//
// How much they allow, the directory says (directory.Limits).

const garbageCost = 10 // create packets that one counts for that does not open

// allowance is what one connection, or all of one address, may ask for.
type allowance struct {
	circuits int     // at once
	burst    float64 // create packets at once
	rate     float64 // and per second
}

// ofHost is the allowance of the node's own machine: a load test.
var ofHost = allowance{circuits: 65_536, burst: 64_000, rate: 6_400}

func ofConn(p directory.Params) allowance {
	return allowance{circuits: int(p.CircuitsPerConn), burst: 2 * float64(p.CreatesPerConn),
		rate: float64(p.CreatesPerConn)}
}

// ofAddr is the allowance of an address, which may be that of a few hundred clients behind one router, who
// all come back after an outage.
func ofAddr(addr netip.Prefix, p directory.Params) allowance {
	if addr.Addr().IsLoopback() {
		return ofHost
	}
	return allowance{circuits: int(p.CircuitsPerAddr), burst: 10 * float64(p.CreatesPerAddr),
		rate: float64(p.CreatesPerAddr)}
}

// params returns what the cluster allows, all of it.
func (r *Router) params() directory.Params {
	if d, _ := r.cfg.Directory.Current(); d != nil {
		return d.Params.Full()
	}
	return directory.Params{}.Full()
}

// limits counts circuits and create packets of clients: of each connection, and of each address.
type limits struct {
	mu    sync.Mutex
	conns map[string]*usage
	addrs map[netip.Prefix]*usage
}

func newLimits() limits {
	return limits{conns: map[string]*usage{}, addrs: map[netip.Prefix]*usage{}}
}

type usage struct {
	circuits int
	tokens   float64
	at       time.Time
}

// refill brings the usage up to date, and makes it if there is none.
func refill[K comparable](all map[K]*usage, k K, a allowance, now time.Time) *usage {
	u := all[k]
	if u == nil {
		u = &usage{tokens: a.burst, at: now}
		all[k] = u
	}
	if d := now.Sub(u.at); d > 0 {
		u.tokens = min(a.burst, u.tokens+d.Seconds()*a.rate)
	}
	u.at = now
	return u
}

// addrOf returns whose connection it is: an IPv4 address, or the /64 that one customer has. What is no
// address is one client.
func addrOf(conn string) netip.Prefix {
	ap, _ := netip.ParseAddrPort(conn)
	a := ap.Addr().Unmap()
	p, _ := a.Prefix(min(a.BitLen(), 64))
	return p
}

// enter admits one more circuit on the connection; leave must follow.
func (l *limits) enter(conn string, p directory.Params, now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	addr := addrOf(conn)
	ofConn, most := ofConn(p), ofAddr(addr, p)
	c, a := refill(l.conns, conn, ofConn, now), refill(l.addrs, addr, most, now)
	if c.circuits >= ofConn.circuits || a.circuits >= most.circuits || c.tokens < 1 || a.tokens < 1 {
		return false
	}
	for _, u := range []*usage{c, a} {
		u.tokens--
		u.circuits++
	}
	return true
}

// leave ends a circuit. It was garbage if its create packet did not open.
func (l *limits) leave(conn string, garbage bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, u := range []*usage{l.conns[conn], l.addrs[addrOf(conn)]} {
		u.circuits--
		if garbage {
			u.tokens -= garbageCost - 1
		}
	}
}

// prune forgets who has no circuit and may ask for all again.
func (l *limits) prune(p directory.Params, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.conns, func(_ string, u *usage) bool { return u.idle(ofConn(p), now) })
	maps.DeleteFunc(l.addrs, func(addr netip.Prefix, u *usage) bool {
		return u.idle(ofAddr(addr, p), now)
	})
}

func (u *usage) idle(a allowance, now time.Time) bool {
	return u.circuits == 0 && u.tokens+now.Sub(u.at).Seconds()*a.rate >= a.burst
}

// smallAnswer is the size in bytes up to which an answer may wait beside others for its client to take it: of
// larger ones a circuit has one at a time, of at most maxAnswer, and a node as many as
// directory.Bounds.UnreadBytes allow. Besides these a circuit that is not read holds some 128 KiB in the
// windows of each of its links, and what cellstream.Backlog allows; 512 KiB more where it has a gRPC stream
// between two nodes, for want of a link.
const smallAnswer = 64 << 10

// hold counts a large answer for the circuit until the function that it returns is called. With too many at
// the node the circuit that holds most ends: of several one that came before.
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

// stallAfter is how long a client may take nothing of what is sent to it: up to twice that passes before its
// circuit ends.
const stallAfter = 30 * time.Second

// States of a Send.
const (
	sendNone  = iota
	sendBegun // since endStalled looked last
	sendOld   // before
)

// endStalled ends the circuits whose clients have taken nothing since it was called last.
func (r *Router) endStalled() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for c := range r.live {
		if !c.sending.CompareAndSwap(sendBegun, sendOld) && c.sending.Load() == sendOld {
			c.cancel()
		}
	}
}

// credit is a number that one side draws from and the other adds to, never above its start.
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

// add gives back n.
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
