package rpc

import (
	"container/list"
	"context"
	"maps"
	"net"
	"net/netip"
	"sync"
	"time"

	"golang.org/x/time/rate"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/tap"
	"google.golang.org/protobuf/proto"

	"github.com/starling-swarm/starling/internal/fault"
)

// Anybody can connect to the client listener. A connection waits in the lobby whenever it carries no admitted
// circuit or call, and the lobby bounds its memory and its calls. When it is full, the oldest connection of the
// heaviest source is closed, so a flood displaces only itself and a user who connects meanwhile gets in.

// Limits on weight, which is the number of waiting connections and of their open calls. Each takes up to 64 KiB.
const (
	sourceWeight = 256
	lobbyWeight  = 4096
)

// Limits on the new connections of a source, a second and at once. They equal those on its new circuits.
const connectRate, connectBurst = 200, 2000

// Calls of waiting connections cost tokens. Each connection has a few of its own, so that a user can be admitted
// while others exhaust those of the source or the lobby.
const (
	ownTokens               = 8
	sourceRate, sourceBurst = 200, 4000
	lobbyRate, lobbyBurst   = 4 * sourceRate, 4 * sourceBurst

	circuitCost   = 1
	callCost      = 4
	bytesPerToken = 2 << 10 // of a response
)

// source is an IPv4 address or an IPv6 /48, which is what one site gets.
type source struct {
	weight          int
	connects, calls *rate.Limiter
}

func sourceOf(addr net.Addr) (p netip.Prefix) {
	at, _ := netip.ParseAddrPort(addr.String()) // others share the zero prefix
	ip, bits := at.Addr().Unmap(), 32
	if ip.Is6() {
		bits = 48
	}
	p, _ = ip.Prefix(bits)
	return p
}

// lobby is a listener that limits connections until they are admitted.
type lobby struct {
	net.Listener
	maxWeight int
	calls     *rate.Limiter

	mu      sync.Mutex
	waiting list.List // of *visitor, oldest first
	weight  int
	sources map[netip.Prefix]*source
	pruneAt int // the number of sources at which idle ones are forgotten
	stats   ListenerStats
}

func newLobby(l net.Listener, maxWeight int) *lobby {
	return &lobby{Listener: l, maxWeight: maxWeight, calls: rate.NewLimiter(lobbyRate, lobbyBurst),
		sources: map[netip.Prefix]*source{}}
}

// visitor is a connection of the client listener. lobby.mu guards its counts.
type visitor struct {
	net.Conn
	lobby  *lobby
	prefix netip.Prefix

	source   *source       // nil unless it waits
	place    *list.Element // in lobby.waiting
	weight   int           // that it adds to its source
	calls    int           // open ones that began while it waited
	admitted int           // open circuits and calls that were admitted
	tokens   int
	closed   bool
}

func (l *lobby) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		v, allowed := &visitor{Conn: conn, lobby: l, prefix: sourceOf(conn.RemoteAddr())}, false
		v.change(func() {
			allowed = l.source(v.prefix).connects.Allow()
			v.closed = !allowed
			if allowed {
				l.stats.Open++
				l.stats.Opened++
			} else {
				l.stats.TooFrequent++
			}
		})
		if allowed {
			return v, nil
		}
		conn.Close()
	}
}

// source returns the state of a prefix. l.mu is held.
func (l *lobby) source(p netip.Prefix) *source {
	if s := l.sources[p]; s != nil {
		return s
	}
	if len(l.sources) >= l.pruneAt {
		maps.DeleteFunc(l.sources, func(_ netip.Prefix, s *source) bool {
			return s.weight == 0 && s.connects.Tokens() >= connectBurst && s.calls.Tokens() >= sourceBurst
		})
		l.pruneAt = 2*len(l.sources) + lobbyWeight
	}
	s := &source{connects: rate.NewLimiter(connectRate, connectBurst), calls: rate.NewLimiter(sourceRate, sourceBurst)}
	l.sources[p] = s
	return s
}

// change runs f under the lock, and then closes the connections for which the lobby has no room.
func (v *visitor) change(f func()) {
	l := v.lobby
	l.mu.Lock()
	f()
	l.weigh(v)
	var evicted []*visitor
	for s := v.source; s != nil && s.weight > sourceWeight; {
		evicted = append(evicted, l.evict(s))
	}
	for l.weight > l.maxWeight {
		evicted = append(evicted, l.evict(l.heaviest()))
	}
	l.mu.Unlock()
	for _, e := range evicted {
		e.Conn.Close()
	}
}

// weigh makes v enter or leave the lobby as its counts require, and updates the weights.
func (l *lobby) weigh(v *visitor) {
	weight := 1 + v.calls
	if v.closed || v.admitted > 0 {
		weight = 0
	}
	if weight == v.weight {
		return
	}
	if v.weight == 0 {
		v.source, v.place, v.tokens = l.source(v.prefix), l.waiting.PushBack(v), ownTokens
	}
	v.source.weight += weight - v.weight
	l.weight += weight - v.weight
	v.weight = weight
	if weight == 0 {
		l.waiting.Remove(v.place)
		v.source, v.place = nil, nil
	}
}

func (l *lobby) heaviest() *source {
	most := l.waiting.Front().Value.(*visitor).source
	for e := l.waiting.Front(); e != nil; e = e.Next() {
		if s := e.Value.(*visitor).source; s.weight > most.weight {
			most = s
		}
	}
	return most
}

// evict takes the oldest connection of a source out of the lobby. The caller closes it.
func (l *lobby) evict(s *source) *visitor {
	e := l.waiting.Front()
	for e.Value.(*visitor).source != s {
		e = e.Next()
	}
	v := e.Value.(*visitor)
	v.markClosed()
	l.stats.Evicted++
	l.weigh(v)
	return v
}

// markClosed may be called repeatedly. lobby.mu is held.
func (v *visitor) markClosed() {
	if !v.closed {
		v.closed = true
		v.lobby.stats.Open--
	}
}

func (v *visitor) Close() error {
	v.change(v.markClosed)
	return v.Conn.Close()
}

// visitorInfo leads from a call's context to its connection.
type visitorInfo struct {
	credentials.AuthInfo
	visitor *visitor
}

func visitorOf(ctx context.Context) *visitor {
	if p, ok := peer.FromContext(ctx); ok {
		if info, ok := p.AuthInfo.(visitorInfo); ok {
			return info.visitor
		}
	}
	return nil
}

// Admit frees the connection of a call on the client listener from the limits on strangers, until that call ends.
// It does nothing for another context.
func Admit(ctx context.Context) {
	if v := visitorOf(ctx); v != nil {
		v.change(func() { v.admitted++ })
		context.AfterFunc(ctx, func() { v.change(func() { v.admitted-- }) })
	}
}

// errBusy is Unavailable, not Limited, because clients of every release retry that.
var errBusy = ToStatus(fault.New(fault.Unavailable, "call node", "too many requests before admission: try again later"))

// beginCall charges a call of a waiting connection, before anything is allocated for it.
func beginCall(ctx context.Context, info *tap.Info) (_ context.Context, err error) {
	v, cost, counted := visitorOf(ctx), callCost, false
	if info.FullMethodName == methodCircuit {
		cost = circuitCost
	}
	v.change(func() {
		now := time.Now()
		switch {
		case v.source == nil:
			return
		case v.tokens >= cost:
			v.tokens -= cost
		case !v.source.calls.AllowN(now, cost) || !v.lobby.calls.AllowN(now, cost):
			v.lobby.stats.RefusedCalls++
			err = errBusy
			return
		}
		v.calls++
		counted = true
	})
	if counted {
		context.AfterFunc(ctx, func() { v.change(func() { v.calls-- }) })
	}
	return ctx, err
}

// chargeResponse charges a waiting connection for the size of a response.
func chargeResponse(ctx context.Context, req any, _ *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
	resp, err := handle(ctx, req)
	message, _ := resp.(proto.Message)
	if cost := min(proto.Size(message)/bytesPerToken, sourceBurst); cost > 0 {
		v := visitorOf(ctx)
		v.change(func() {
			// The debt is bounded, because a connection's own tokens let it go on spending.
			if now := time.Now(); v.source != nil && v.source.calls.TokensAt(now) > -sourceBurst {
				v.source.calls.ReserveN(now, cost)
				v.lobby.calls.ReserveN(now, min(cost, max(0, int(v.lobby.calls.TokensAt(now)))))
			}
		})
	}
	return resp, err
}
