package calls

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/client/call"
	"github.com/starling-swarm/starling/internal/calling/callrelay"
	"github.com/starling-swarm/starling/internal/calling/callwire"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/notify"
	"github.com/starling-swarm/starling/internal/retry"
)

const (
	// relayLostAfter is how overdue a relay's answer is before the call moves to another. The connection
	// looks for another path to the same relay before that.
	relayLostAfter = 800 * time.Millisecond
	routeEvery     = 100 * time.Millisecond
	ticketWait     = 2 * time.Second // for a preferred relay, before the next is tried
	dialWait       = 4 * time.Second
)

// A route keeps a call's allocation at a relay, and moves it when the relay fails. It is safe for concurrent
// use.
type route struct {
	e      *Calls
	wake   chan struct{} // the call's
	hurry  chan struct{}
	wanted atomic.Bool // no relay sees the device's address before the user has acted
	lends  atomic.Bool // the relay runs the tunnels
	stuck  atomic.Bool // the last attempt found no candidate
	conn   atomic.Pointer[callrelay.Conn]
	links  atomic.Pointer[[]*link]
	opened notify.Broadcast

	tickets map[ident.NodeID]*pendingTicket // belongs to run
	failed  map[ident.NodeID]time.Time      // belongs to run
	fetches sync.WaitGroup

	mu      sync.Mutex
	others  []callwire.NodePrefix // the relays of the other participants
	trouble error                 // of the last attempt
	notes   []string              // about the relay of conn

	reached map[ident.NodeID]callwire.Transport // how the page of a device that lends has last reached each relay
	shunned []ident.NodeID
}

func (e *Calls) newRoute(wake chan struct{}) *route {
	r := &route{e: e, wake: wake, hurry: make(chan struct{}, 1), tickets: map[ident.NodeID]*pendingTicket{},
		failed: map[ident.NodeID]time.Time{}, reached: map[ident.NodeID]callwire.Transport{}}
	r.lends.Store(inBrowser)
	r.links.Store(new([]*link))
	return r
}

func (r *route) want() {
	r.wanted.Store(true)
	notify.Wake(r.hurry)
}

// avoid names the relays that other participants use.
func (r *route) avoid(others ...callwire.NodePrefix) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.others = others
}

// leaveShared gives up an allocation at a relay that another participant uses, so that run chooses again.
func (r *route) leaveShared() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if conn := r.conn.Load(); conn != nil && slices.Contains(r.others, conn.Address().Node) &&
		r.conn.CompareAndSwap(conn, nil) {
		r.e.wg.Go(conn.Close)
		notify.Wake(r.hurry)
	}
}

func (r *route) attach(l *link) { r.changeLinks(func(all []*link) []*link { return append(all, l) }) }

func (r *route) detach(l *link) {
	r.changeLinks(func(all []*link) []*link {
		return slices.DeleteFunc(all, func(other *link) bool { return other == l })
	})
}

func (r *route) changeLinks(change func([]*link) []*link) {
	r.mu.Lock()
	defer r.mu.Unlock()
	all := change(slices.Clone(*r.links.Load()))
	r.links.Store(&all)
}

func (r *route) deliver(datagram []byte) {
	for _, l := range *r.links.Load() {
		if l.receive(datagram) {
			return
		}
	}
}

func (r *route) sendStatus(flags callwire.Flags) {
	if conn := r.conn.Load(); conn != nil {
		for _, l := range *r.links.Load() {
			l.sendStatus(flags, conn.Address())
		}
	}
}

// address returns where the device receives, and whether that relay answers.
func (r *route) address() (callwire.Address, bool) {
	conn := r.conn.Load()
	if conn == nil {
		return callwire.Address{}, false
	}
	if r.lends.Load() {
		return conn.Address(), !conn.Lost(lenderLostAfter) && !r.shuns(conn.Node())
	}
	return conn.Address(), !conn.Lost(relayLostAfter)
}

// await returns the address once there is one. Errors: that of the last attempt, when ctx ends.
func (r *route) await(ctx context.Context) (callwire.Address, error) {
	for {
		opened := r.opened.Watch()
		if conn := r.conn.Load(); conn != nil {
			return conn.Address(), nil
		}
		select {
		case <-opened:
		case <-ctx.Done():
			return callwire.Address{}, r.lastTrouble()
		}
	}
}

func (r *route) lastTrouble() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return cmp.Or[error](r.trouble, fault.New(fault.Unavailable, "reach call relay", "no answer in time"))
}

// run keeps tickets ready and, once it is wanted, an allocation.
func (r *route) run(ctx context.Context) {
	for prefetched := (time.Time{}); ctx.Err() == nil; retry.Wait(ctx, r.hurry, routeEvery) {
		if time.Since(prefetched) >= time.Second {
			prefetched = time.Now()
			relays := r.candidates()
			for _, node := range relays[:min(2, len(relays))] { // the first choice and a spare
				if conn := r.conn.Load(); conn == nil || conn.Node() != node {
					r.prefetch(ctx, node)
				}
			}
		}
		if _, relayed := r.address(); r.wanted.Load() && !relayed {
			r.allocate(ctx)
		}
	}
	if conn := r.conn.Load(); conn != nil {
		conn.Close()
	}
	r.fetches.Wait()
}

// allocate tries each candidate once.
func (r *route) allocate(ctx context.Context) {
	old := r.conn.Load()
	if old != nil {
		r.failed[old.Node()] = time.Now()
	}
	var err error = fault.New(fault.Unavailable, "choose call relay", "no node of the cluster relays calls")
	candidates := r.candidates()
	r.stuck.Store(len(candidates) == 0)
	for _, node := range candidates {
		var conn *callrelay.Conn
		if conn, err = r.dial(ctx, node); err != nil {
			r.failed[node] = time.Now()
		}
		if _, recovered := r.address(); recovered || ctx.Err() != nil {
			if conn != nil {
				conn.Close()
			}
			return
		}
		if err == nil {
			r.replace(conn)
			return
		}
	}
	r.mu.Lock()
	r.trouble = err
	r.mu.Unlock()
	_ = retry.Sleep(ctx, 5*routeEvery)
}

func (r *route) dial(ctx context.Context, id ident.NodeID) (*callrelay.Conn, error) {
	ticket, err := r.takeTicket(ctx, id)
	if err != nil {
		return nil, err
	}
	node, listed := r.e.core.Net.Directory().Node(id)
	if !listed {
		return nil, fault.New(fault.Unavailable, "reach call relay "+id.Short(), "it has left the cluster")
	}
	ctx, stop := context.WithTimeout(ctx, dialWait+r.e.core.ProxyTime())
	defer stop()
	return callrelay.Dial(ctx, r.e.dialer, node, ticket, r.deliver)
}

func (r *route) replace(conn *callrelay.Conn) {
	conn.OnReport(func(report callwire.Report) { r.onReport(conn, report) })
	notes := r.e.notesOn(conn.Node())
	r.mu.Lock()
	r.notes, r.trouble = notes, nil
	r.mu.Unlock()
	old := r.conn.Swap(conn)
	r.opened.Fire()
	notify.Wake(r.wake) // the next status has the new address
	if old != nil {
		old.Close()
	}
}

// describe adds the relay and what it costs to info.
func (r *route) describe(info *call.Info) {
	conn := r.conn.Load()
	if conn == nil {
		return
	}
	r.mu.Lock()
	info.Relay, info.Transport, info.Notes = conn.Node(), conn.Transport(), slices.Clone(r.notes)
	if r.reached[conn.Node()] == callwire.ByUDP { // the page's media, whatever the leg uses
		info.Transport = "udp"
	} else if r.lends.Load() {
		info.Transport = "tls"
	}
	r.mu.Unlock()
	if !info.Test && slices.Contains(r.peerRelays(), conn.Address().Node) {
		info.Notes = append(info.Notes, call.NoteShared)
	}
}

// peerRelays returns the relays at which the links end.
func (r *route) peerRelays() (out []callwire.NodePrefix) {
	for _, l := range *r.links.Load() {
		if to, connected := l.destination(); connected {
			out = append(out, to.Node)
		}
	}
	return out
}
