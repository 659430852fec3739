// Package turnbridge connects a browser to the tunnel of a call. A page cannot send datagrams of its own, but it can be
// told to use nothing but a TURN server. A [Server] is one whose allocations have no socket: each belongs to a [Bridge],
// and reaches only that bridge's tunnel. The graphical client runs one on loopback, and a call relay runs one for the
// web app.
//
// The server speaks the part of TURN (RFC 8656) that browsers use. It is not pion's, whose nonces are valid from any
// address: a user could forge a stranger's address and have a call's media sent there. That server also answers every
// STUN request without a limit.
package turnbridge

import (
	"net/netip"
	"slices"
	"time"

	"github.com/starling-swarm/starling/internal/calling/callwire"
)

const (
	// udpHeadStart delays a stream's use of the tunnel while the browser also has an allocation by UDP.
	udpHeadStart = 400 * time.Millisecond
	// consentFor is the consent timeout of RFC 7675. After it, a silent browser's address may have a new owner.
	consentFor = 30 * time.Second
)

// The addresses of a tunnel's ends, as in the session descriptions. They never appear on a network.
var (
	InviterAddr = netip.MustParseAddrPort("192.0.2.1:5000")
	inviteeAddr = netip.MustParseAddrPort("192.0.2.2:5000")
)

// A Bridge is the browser's side of one tunnel. It is safe for concurrent use.
type Bridge struct {
	server      *Server
	local, peer netip.AddrPort
	send        func(packet []byte)

	// Server.mu guards the rest.
	setup       callwire.BridgeSetup
	key         []byte // of the login
	allocations []*allocation
	owner       *allocation
	contested   time.Time // when a stream first asked for the tunnel
	heard       time.Time // from the owner
	released    bool      // the browser has given up the owner
	established bool      // the peer has sent more than connectivity checks
}

// Open returns a bridge that admits nobody before Configure. It passes the browser's packets to send, without holding
// a lock; send must not block or keep them.
func (s *Server) Open(inviter bool, send func(packet []byte)) *Bridge {
	b := &Bridge{server: s, local: InviterAddr, peer: inviteeAddr, send: send}
	if !inviter {
		b.local, b.peer = b.peer, b.local
	}
	return b
}

// Configure applies a setup, unless another bridge has its user name. A new login ends the browser's allocations.
func (b *Bridge) Configure(setup callwire.BridgeSetup) (ok bool) {
	s := b.server
	s.mu.Lock()
	defer s.mu.Unlock()
	if other := s.bridges[setup.Login.User]; other != nil && other != b {
		return false
	}
	if setup.Login != b.setup.Login {
		for len(b.allocations) > 0 {
			s.remove(b.allocations[0])
		}
		delete(s.bridges, b.setup.Login.User)
		b.key, b.heard, b.released = keyOf(setup.Login), time.Time{}, false
	}
	b.setup = setup
	if setup.Login.User != "" {
		s.bridges[setup.Login.User] = b
	}
	return true
}

// Close ends the login and its allocations.
func (b *Bridge) Close() { b.Configure(callwire.BridgeSetup{}) }

// Deliver takes a packet from the tunnel, and returns the packets to send back through it.
func (b *Bridge) Deliver(packet []byte) (replies [][]byte) {
	b.server.mu.Lock()
	defer b.server.mu.Unlock()
	if isCheck(packet) && b.standsIn() {
		return answerCheck(packet, b.setup.Peer, b.peer, !b.established)
	}
	b.established = b.established || !isCheck(packet)
	if b.owner != nil && time.Since(b.heard) < consentFor {
		b.owner.deliver(packet)
	}
	return nil
}

// State returns when the browser last sent a packet with the current login, or the zero time, and how it reaches the
// bridge.
func (b *Bridge) State() (heard time.Time, by callwire.Transport) {
	b.server.mu.Lock()
	defer b.server.mu.Unlock()
	switch {
	case b.owner != nil:
		by = b.owner.path.transport()
	case b.count(callwire.ByUDP) > 0:
		by = callwire.ByUDP
	case len(b.allocations) > 0:
		by = callwire.ByStream
	}
	return b.heard, by
}

// Released reports whether the browser has given up its allocation, as it does when its page closes.
func (b *Bridge) Released() bool {
	b.server.mu.Lock()
	defer b.server.mu.Unlock()
	return b.released
}

func (b *Bridge) count(by callwire.Transport) (n int) {
	for _, a := range b.allocations {
		if a.path.transport() == by {
			n++
		}
	}
	return n
}

// take reports whether a packet from an allocation is for the tunnel. Browsers make an allocation for each interface
// and transport. The first that sends owns the tunnel until it ends, because ICE fails if the answers go to another.
func (b *Bridge) take(from *allocation, packet []byte) bool {
	if b.owner == nil && !b.yieldsToUDP(from) {
		b.owner, b.released = from, false
	}
	if b.owner != from {
		return false
	}
	b.heard = time.Now()
	if !isCheck(packet) || !b.standsIn() {
		return true
	}
	for _, reply := range answerCheck(packet, b.setup.Browser, b.local, true) {
		from.deliver(reply)
	}
	return false
}

// yieldsToUDP reports whether a must wait. It does not wait for ever, because a NAT may have forgotten the other.
func (b *Bridge) yieldsToUDP(a *allocation) bool {
	if a.path.transport() == callwire.ByUDP || b.count(callwire.ByUDP) == 0 {
		return false
	}
	if b.contested.IsZero() {
		b.contested = time.Now()
	}
	return time.Since(b.contested) < udpHeadStart
}

func (b *Bridge) forget(a *allocation) {
	b.allocations = slices.DeleteFunc(b.allocations, func(other *allocation) bool { return other == a })
	if b.owner == a || len(b.allocations) == 0 {
		b.owner, b.contested = nil, time.Time{}
	}
}
