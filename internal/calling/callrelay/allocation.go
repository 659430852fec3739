//go:build !js

package callrelay

import (
	"net"
	"net/netip"
	"time"

	"golang.org/x/time/rate"

	"github.com/starling-swarm/starling/internal/calling/callwire"
)

const (
	// turnover is how many times its limit of allocations an address may open within a ticket's life. It
	// bounds the record of used tickets.
	turnover = 32
	// largePayload separates video from speech. When an allocation nears its rate, video is dropped first.
	largePayload = 400
)

// An allocation is a client's slot. Relay.mu guards it.
type allocation struct {
	ticket        callwire.CallTicket
	nonce         [8]byte // tells the client from a second user of its ticket
	leg           *callwire.Leg
	client        netip.Prefix
	path          path
	pathName      string
	opened, heard time.Time
	up, down      *rate.Limiter
	loans         map[uint32]*loan // by link; nil unless the client lends its tunnels
	sealed        uint32           // the highest counter of a loan that has ended
}

// usage counts the open allocations and the unexpired used tickets of one client address.
type usage struct{ open, tickets int }

func (r *Relay) count(client netip.Prefix, open, tickets int) {
	u := r.clients[client]
	if u = (usage{u.open + open, u.tickets + tickets}); u == (usage{}) {
		delete(r.clients, client)
	} else {
		r.clients[client] = u
	}
}

func clientOf(addr net.Addr) netip.Prefix {
	at, _ := netip.ParseAddrPort(addr.String())
	ip := at.Addr().Unmap()
	prefix, _ := ip.Prefix(min(ip.BitLen(), 64))
	if ip.IsLoopback() {
		return netip.Prefix{}
	}
	return prefix
}

func (r *Relay) fromClient(id callwire.TicketID, b []byte, from path) bool {
	a := r.byID[id]
	if a == nil {
		return r.allocate(id, b, from)
	}
	f, fresh, ok := a.leg.Open(b)
	if ok && f.Op.HasNonce() && f.Nonce != a.nonce {
		r.refuse(id, callwire.RefusedUsed, from)
		return false
	}
	if !fresh {
		return false
	}
	a.heard = time.Now()
	if name := from.name(); name != a.pathName {
		if cookie := r.issuer.Cookie(id, name); f.Op == callwire.OpHello && f.Cookie == cookie {
			a.path, a.pathName = from, name
		} else {
			from.write(callwire.Retry(id, cookie))
			if f.Op == callwire.OpHello {
				return true
			}
		}
	}
	switch f.Op {
	case callwire.OpHello:
		a.ready()
	case callwire.OpClose:
		r.release(a)
	case callwire.OpData:
		r.accept(a, f)
	case callwire.OpLoan:
		if a.up.AllowN(time.Now(), len(f.Payload)) {
			r.borrow(a, f.Payload)
		}
	}
	return true
}

// accept forwards a client's payload, within its rate.
func (r *Relay) accept(a *allocation, f callwire.Frame) {
	if r.admit(a.up, len(f.Payload)) {
		r.stats.Forwarded += uint64(len(f.Payload))
		r.forward(f)
	}
}

func (a *allocation) ready() {
	a.path.write(a.leg.Seal(callwire.Frame{Op: callwire.OpReady, Nonce: a.nonce}))
}

// allocate handles a datagram for a ticket that has no allocation. It keeps no state until the client has
// shown that it receives at its address.
func (r *Relay) allocate(id callwire.TicketID, b []byte, from path) bool {
	ticket := r.issuer.Ticket(id)
	leg := callwire.NewLeg(ticket, false)
	f, _, ok := leg.Open(b)
	if !ok || f.Op != callwire.OpHello {
		return false
	}
	now, client, limits := time.Now(), clientOf(from.addr), r.cfg.Limits
	_, used := r.used[id]
	switch u, cookie := r.clients[client], r.issuer.Cookie(id, from.name()); {
	case !now.Before(id.Expiry()):
		r.refuse(id, callwire.RefusedLate, from)
	case used:
		r.refuse(id, callwire.RefusedUsed, from)
	case f.Cookie != cookie:
		from.write(callwire.Retry(id, cookie))
	case len(r.byID) >= limits.Allocations:
		r.refuse(id, callwire.RefusedFull, from)
	case client.IsValid() && (u.open >= limits.PerAddress || u.tickets >= turnover*limits.PerAddress):
		r.refuse(id, callwire.RefusedAddress, from)
	default:
		// The burst is half a second, which holds a key frame.
		bucket := func() *rate.Limiter { return rate.NewLimiter(rate.Limit(limits.Rate/8), limits.Rate/16) }
		a := &allocation{ticket: ticket, nonce: f.Nonce, leg: leg, client: client, path: from,
			pathName: from.name(), opened: now, heard: now, up: bucket(), down: bucket()}
		r.byID[id], r.bySlot[ticket.Slot], r.used[id] = a, a, client
		r.count(client, 1, 1)
		a.ready()
		return true
	}
	return false
}

func (r *Relay) refuse(id callwire.TicketID, why callwire.Refusal, to path) {
	r.stats.Refused++
	to.write(callwire.Refuse(id, why))
}

func (r *Relay) release(a *allocation) {
	for _, l := range a.loans {
		r.endLoan(l, callwire.EndSilently)
	}
	delete(r.byID, a.ticket.ID)
	delete(r.bySlot, a.ticket.Slot)
	r.count(a.client, -1, 0)
}

// admit reports whether a payload is within the rate.
func (r *Relay) admit(bucket *rate.Limiter, size int) bool {
	now := time.Now()
	if size > largePayload && bucket.TokensAt(now) < float64(bucket.Burst()/4) || !bucket.AllowN(now, size) {
		r.stats.Dropped++
		return false
	}
	return true
}

// deliver passes a payload to the client of a slot on this node.
func (r *Relay) deliver(f callwire.Frame) {
	a := r.bySlot[f.To.Slot]
	if a == nil || !r.admit(a.down, len(f.Payload)) {
		return
	}
	if a.loans == nil {
		a.path.write(a.leg.Seal(callwire.Frame{Op: callwire.OpData, Payload: f.Payload}))
	}
	for _, l := range a.loans {
		if r.open(l, f.Payload) {
			return
		}
	}
}
