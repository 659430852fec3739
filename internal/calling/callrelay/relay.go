//go:build !js

package callrelay

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/starling-swarm/starling/internal/calling/callwire"
	"github.com/starling-swarm/starling/internal/calling/turnbridge"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
)

// idleAfter is how long an allocation, a trunk or a TLS connection lasts without an authentic datagram.
const idleAfter = 15 * time.Second

// Limits bound what a relay carries. A zero field has the value of DefaultLimits.
type Limits struct {
	Allocations int           // on the node; a call between two people takes one on each of two nodes
	PerAddress  int           // for one IPv4 address or IPv6 /64; loopback is exempt
	Rate        int           // bits a second in each direction of an allocation
	Duration    time.Duration // of an allocation
}

// DefaultLimits allow a group call with video.
var DefaultLimits = Limits{Allocations: 500, PerAddress: 16, Rate: 4_000_000, Duration: 12 * time.Hour}

// Config configures a Relay.
type Config struct {
	Identity  private.SigningKey
	Directory func() *directory.Directory // the newest; nil before the first
	Dialer    Dialer                      // reaches other relays
	Limits    Limits
	// Streams reports whether the web endpoint passes connections to ServeTURN. It must not block. Nil means never.
	Streams func() bool
}

// Stats holds a relay's counters. None identifies a call or a client.
type Stats struct {
	Allocations int
	Forwarded   uint64 // bytes of payload accepted from clients
	Dropped     uint64 // datagrams that exceeded the rate
	Refused     uint64 // allocations
}

// A Relay is a node's call relay. It is safe for concurrent use.
type Relay struct {
	cfg    Config
	self   callwire.NodePrefix
	issuer callwire.Issuer // new with each start, so that no ticket outlives the record of its use
	turn   *turnbridge.Server
	wg     sync.WaitGroup

	mu      sync.Mutex
	ctx     context.Context // of Run; nil before and after
	byID    map[callwire.TicketID]*allocation
	bySlot  map[callwire.Slot]*allocation
	used    map[callwire.TicketID]netip.Prefix // until the ticket expires
	clients map[netip.Prefix]usage
	trunks  map[callwire.NodePrefix]*trunk
	stats   Stats
}

// New returns a relay. It starts nothing.
func New(cfg Config) *Relay {
	l, d := &cfg.Limits, DefaultLimits
	*l = Limits{cmp.Or(l.Allocations, d.Allocations), cmp.Or(l.PerAddress, d.PerAddress), cmp.Or(l.Rate, d.Rate),
		cmp.Or(l.Duration, d.Duration)}
	public := cfg.Identity.Public()
	r := &Relay{cfg: cfg, self: callwire.PrefixOf(ident.NodeIDOf(public[:])),
		byID: map[callwire.TicketID]*allocation{}, bySlot: map[callwire.Slot]*allocation{},
		used: map[callwire.TicketID]netip.Prefix{}, clients: map[netip.Prefix]usage{},
		trunks: map[callwire.NodePrefix]*trunk{}, turn: turnbridge.NewServer(turnAllocations)}
	rand.Read(r.issuer[:])
	return r
}

// Ticket answers callwire.TicketRequest. Serve it only on circuits: their guards decide who may use the
// cluster.
func (r *Relay) Ticket() []byte {
	if r.Stats().Allocations >= r.cfg.Limits.Allocations {
		return callwire.RefusedFull.Encode()
	}
	var random [8]byte
	rand.Read(random[:])
	return r.issuer.Issue(time.Now(), random).Encode()
}

// Stats returns the counters.
func (r *Relay) Stats() Stats {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.stats
	s.Allocations = len(r.byID)
	return s
}

// Run relays until ctx ends, closes socket, and returns when all goroutines have ended. With a nil socket it
// serves only the connections given to TakeStream.
func (r *Relay) Run(ctx context.Context, socket net.PacketConn) {
	r.mu.Lock()
	r.ctx = ctx
	r.mu.Unlock()
	defer r.wg.Wait()
	if socket != nil {
		defer socket.Close()
		r.wg.Go(func() { r.serveUDP(socket) })
	}
	tick := time.NewTicker(idleAfter / 3)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			r.expire()
		case <-ctx.Done():
			r.mu.Lock()
			r.ctx = nil
			for _, a := range r.byID {
				r.release(a)
			}
			r.mu.Unlock()
			return
		}
	}
}

// A path leads back to the sender of a datagram.
type path struct {
	addr  net.Addr
	write func([]byte)
}

// name distinguishes p from all other paths.
func (p path) name() string { return p.addr.Network() + " " + p.addr.String() }

func (r *Relay) serveUDP(socket net.PacketConn) {
	buf := make([]byte, turnbridge.MaxMessage)
	for {
		n, from, err := socket.ReadFrom(buf)
		if errors.Is(err, net.ErrClosed) {
			return
		}
		reply := func(b []byte) { _, _ = socket.WriteTo(b, from) }
		switch {
		case err != nil: // it concerns a single datagram
		case turnbridge.IsMessage(buf[:n]):
			r.turn.Receive(buf[:n], from, reply)
		default:
			r.handle(buf[:n], path{from, reply})
		}
	}
}

// TakeStream takes over a TLS connection from a client or another relay. It does not block.
func (r *Relay) TakeStream(conn net.Conn) {
	r.mu.Lock()
	defer r.mu.Unlock()
	ctx := r.ctx
	if ctx == nil {
		go conn.Close()
		return
	}
	s := newStream(conn, &r.wg)
	r.wg.Go(func() {
		defer s.Close()
		defer context.AfterFunc(ctx, func() { _ = s.Close() })()
		idle := time.AfterFunc(idleAfter, func() { _ = s.Close() })
		defer idle.Stop()
		back := path{conn.RemoteAddr(), func(b []byte) { _, _ = s.Write(b) }}
		for buf := make([]byte, callwire.MaxDatagram); ; {
			n, err := s.Read(buf)
			if err != nil {
				return
			}
			if r.handle(buf[:n], back) {
				idle.Reset(idleAfter)
				if limited, ok := conn.(interface{ Admit() }); ok { // see rpc.ClientConfig
					limited.Admit()
				}
			}
		}
	})
}

// handle processes one datagram, and reports whether it came from an allocation's client or from a node.
// Anything that is not authentic gets no answer.
func (r *Relay) handle(b []byte, from path) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.ctx == nil {
		return false
	}
	if node, ok := callwire.TrunkSender(b); ok {
		return r.fromRelay(node, b, from)
	}
	kind, id, _ := callwire.Split(b)
	return kind == callwire.TypeLeg && r.fromClient(id, b, from)
}

func (r *Relay) expire() {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	for _, a := range r.byID {
		if now.Sub(a.heard) > idleAfter || now.Sub(a.opened) > r.cfg.Limits.Duration {
			r.release(a)
		}
	}
	for id, client := range r.used {
		if now.After(id.Expiry()) {
			delete(r.used, id)
			r.count(client, 0, -1)
		}
	}
	for _, t := range r.trunks {
		if t.line != nil && now.Sub(t.used) > idleAfter {
			t.close()
		}
	}
}
