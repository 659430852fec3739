//go:build !js

package callrelay

import (
	"context"
	"net"
	"time"

	"github.com/starling-swarm/starling/internal/calling/callwire"
	"github.com/starling-swarm/starling/internal/calling/turnbridge"
)

const (
	// maxLoans allows the tunnels of the largest group call, and some that replace them.
	maxLoans = 12
	// turnAllocations is the limit for one tunnel and transport. A browser makes one for each of its addresses.
	turnAllocations = 8

	statusEvery = 200 * time.Millisecond
	// presentFor is the idle timeout after which the relay stops sending statuses for a device.
	presentFor = time.Second
	// closedAfter is the silence after which a client whose page has released its allocation is taken to be closed.
	// The browser ends the worker with the page, before it can say goodbye.
	closedAfter = 2 * time.Second
)

// A loan is the end of a tunnel that a client has lent to its relay. The relay sends the statuses and follows the
// peer's address, so that the call continues while the client is too busy to. Relay.mu guards it.
type loan struct {
	client  *allocation
	state   callwire.LoanState // the newest
	version uint32             // of the terms in force
	renewed time.Time
	epoch   time.Time // when the client's clock was 0
	ended   bool

	bridge *turnbridge.Bridge
	tunnel *callwire.Tunnel // nil before the key agreement
	to     callwire.Address
	timer  *time.Timer

	counts    callwire.Report // Sent, BytesSent, BytesReceived and Bye
	status    callwire.Status // the peer's newest
	statusAt  time.Time
	peerHeard time.Time
}

// ServeTURN serves a browser's connection to the web endpoint until that or ctx ends, and closes it.
func (r *Relay) ServeTURN(ctx context.Context, conn net.Conn) { r.turn.ServeStream(ctx, conn) }

// borrow applies the payload of OpLoan, and answers it with a report.
func (r *Relay) borrow(a *allocation, payload []byte) {
	in, ok := callwire.DecodeLoan(payload)
	if !ok {
		return
	}
	l := a.loans[in.Link]
	if in.Ending != 0 {
		if l != nil {
			r.endLoan(l, in.Ending)
		}
		return
	}
	if l == nil && in.Terms != nil && len(a.loans) < maxLoans {
		l = r.newLoan(a, in.LoanState)
	}
	var report callwire.Report
	if l != nil {
		r.renew(l, in)
		report = l.report()
	}
	report.Link, report.Clock, report.Streams = in.Link, in.Clock, r.cfg.Streams != nil && r.cfg.Streams()
	a.path.write(a.leg.Seal(callwire.Frame{Op: callwire.OpReport, Payload: report.Encode()}))
}

func (r *Relay) newLoan(a *allocation, state callwire.LoanState) *loan {
	l := &loan{client: a, epoch: time.Now().Add(-time.Duration(state.Clock) * time.Millisecond)}
	l.bridge = r.turn.Open(state.Inviter, func(packet []byte) {
		r.mu.Lock()
		defer r.mu.Unlock()
		if !l.ended {
			r.seal(l, callwire.KindMedia, packet)
		}
	})
	l.timer = time.AfterFunc(statusEvery, func() { r.tickLoan(l) })
	if a.loans == nil {
		a.loans = map[uint32]*loan{}
	}
	a.loans[state.Link] = l
	return l
}

func (r *Relay) renew(l *loan, in callwire.Loan) {
	news := in.Flags != l.state.Flags
	if in.To != l.state.To { // otherwise the peer's statuses may be newer than the client
		l.to = in.To
	}
	l.state, l.renewed = in.LoanState, time.Now()
	if terms := in.Terms; terms != nil && in.Version > l.version && l.bridge.Configure(terms.Bridge) {
		l.version = in.Version
		if l.tunnel == nil && terms.Keys != (callwire.TunnelKeys{}) {
			l.tunnel, news = callwire.Borrow(terms.Keys, in.Inviter, in.Opened), true
			// The client may be renewing a loan that has expired here, and cannot know how far that got.
			l.tunnel.Permit(callwire.Lease{After: l.client.sealed})
		}
	}
	if l.tunnel != nil {
		l.tunnel.Permit(in.Lease)
	}
	if news {
		r.sendStatus(l)
	}
}

func (r *Relay) tickLoan(l *loan) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if l.ended {
		return
	}
	silence := time.Since(l.renewed)
	if heard, _ := l.bridge.State(); heard.After(l.renewed) {
		silence = time.Since(heard)
	}
	switch {
	case silence > closedAfter && l.bridge.Released():
		r.endLoan(l, callwire.EndWithBye)
		return
	case silence > idleAfter:
		r.endLoan(l, callwire.EndSilently)
		return
	case silence < presentFor:
		l.client.heard = time.Now()
		r.sendStatus(l)
	}
	l.timer.Reset(statusEvery)
}

func (r *Relay) endLoan(l *loan, how callwire.Ending) {
	if how == callwire.EndWithBye {
		for range 3 { // against loss
			r.seal(l, callwire.KindBye, nil)
		}
	}
	if l.tunnel != nil {
		sealed, _ := l.tunnel.Counters()
		l.client.sealed = max(l.client.sealed, sealed)
	}
	l.ended, l.tunnel = true, nil
	l.timer.Stop()
	l.bridge.Close()
	delete(l.client.loans, l.state.Link)
}

func (r *Relay) sendStatus(l *loan) {
	if l.tunnel == nil {
		return
	}
	s := callwire.Status{Flags: l.state.Flags, Address: callwire.Address{Node: r.self, Slot: l.client.ticket.Slot},
		Time: millisSince(l.epoch), Echo: l.status.Time}
	if s.Echo != 0 {
		s.Held = millisSince(l.statusAt)
	}
	s.Expected, s.Received = l.tunnel.Counts()
	r.seal(l, callwire.KindStatus, s.Encode())
}

// seal sends a packet through a lent tunnel, within its client's rate.
func (r *Relay) seal(l *loan, kind callwire.Kind, packet []byte) {
	if l.tunnel == nil || r.ctx == nil {
		return
	}
	for _, datagram := range l.tunnel.Seal(kind, packet) {
		l.counts.Sent++
		l.counts.BytesSent += uint64(len(datagram))
		r.accept(l.client, callwire.Frame{Op: callwire.OpData, To: l.to, Payload: datagram})
	}
}

// open reports whether a datagram belongs to a lent tunnel, and applies it.
func (r *Relay) open(l *loan, datagram []byte) bool {
	if l.tunnel == nil {
		return false
	}
	kind, packet, ok := l.tunnel.Open(datagram)
	if !ok {
		return false
	}
	l.peerHeard = time.Now()
	l.counts.BytesReceived += uint64(len(datagram))
	switch kind {
	case callwire.KindMedia:
		for _, reply := range l.bridge.Deliver(packet) {
			r.seal(l, callwire.KindMedia, reply)
		}
	case callwire.KindStatus:
		if s, ok := callwire.DecodeStatus(packet); ok && s.Time >= l.status.Time {
			l.status, l.statusAt, l.to = s, time.Now(), s.Address
		}
	case callwire.KindBye:
		l.counts.Bye = true
	}
	return true
}

func (l *loan) report() callwire.Report {
	out := l.counts
	heard, transport := l.bridge.State()
	out.Version, out.Transport = l.version, transport
	out.PeerSilence, out.BrowserSilence = millisSince(l.peerHeard), millisSince(heard)
	if l.tunnel != nil {
		out.Sealed, out.Opened = l.tunnel.Counters()
		out.Expected, out.Received = l.tunnel.Counts()
	}
	if out.Status = l.status; out.Status.Time != 0 {
		out.Status.Held += millisSince(l.statusAt)
	}
	return out
}

func millisSince(t time.Time) uint32 {
	if t.IsZero() {
		return callwire.Never
	}
	return uint32(time.Since(t).Milliseconds())
}
