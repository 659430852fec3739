package calls

import (
	"cmp"
	"context"
	"crypto/rand"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/call"
	"github.com/starling-swarm/starling/client/internal/callsdp"
	"github.com/starling-swarm/starling/client/internal/callstate"
	"github.com/starling-swarm/starling/internal/calling/callwire"
	"github.com/starling-swarm/starling/internal/ident"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// A member is the connection to one other device. Calls.mu guards it.
type member struct {
	*callstate.Machine
	account ident.AccountID
	id      ident.MessageID // names the connection in signals; in a direct call it is the call's ID
	route   *route
	media   call.Media // nil: the call's
	send    func(*bodyv1.CallSignal)
	lends   bool // it lends its end of the tunnel to its relay

	invitation *bodyv1.CallSignal // received, and not yet answered
	offer      *callwire.Offer    // sent, and not yet answered
	link       *link
	session    call.Session
	ctx        context.Context
	cancel     context.CancelFunc
}

func (c *Call) newMember(m *callstate.Machine, account ident.AccountID, id ident.MessageID) *member {
	out := &member{Machine: m, account: account, id: id, route: c.route}
	out.send = func(s *bodyv1.CallSignal) { c.signal(out, s) }
	out.ctx, out.cancel = context.WithCancel(c.ctx)
	return out
}

// keyContext binds a tunnel's key to the connection and to both devices.
func (c *Call) keyContext(m *member) []byte {
	own, other := slices.Concat(c.e.core.Me[:], m.Self[:]), slices.Concat(m.account[:], m.Peer[:])
	if !m.Outgoing {
		own, other = other, own
	}
	return slices.Concat(m.id[:], own, other)
}

// open gives m a link and a session, and reports whether that worked.
func (c *Call) open(m *member) bool {
	c.e.links++
	m.link = m.route.newLink(c.e.links, m.account, m.Outgoing)
	session, err := cmp.Or(m.media, c.media).Open(m.link)
	if err != nil {
		c.failMember(m, call.NoMedia, err)
		return false
	}
	m.session = session
	c.e.wg.Go(func() {
		<-m.ctx.Done()
		_ = session.Close()
	})
	return true
}

// close says goodbye in the tunnel and drops its keys. The session closes in the background.
func (m *member) close() {
	if m.link != nil {
		m.link.hangup(m.Reason != call.Lost) // the other side would take a goodbye for a hang-up
	}
	m.cancel()
	m.offer, m.invitation = nil, nil
}

func (c *Call) failMember(m *member, why call.Reason, cause error) {
	if m.State != call.Ended && c.room == nil {
		c.cause = cause
	}
	m.Fail(time.Now(), why)
}

// negotiate runs describe and waits for the relay, both without the lock. Unless m has ended meanwhile, it
// then passes a signal with the description and the address to then.
func (c *Call) negotiate(m *member, describe func(context.Context) (string, error),
	then func(*bodyv1.CallSignal)) {
	c.e.wg.Go(func() {
		lends, limit := m.route.lends.Load(), callstate.ConnectWithin-tickEvery
		if lends {
			limit += lenderTime
		}
		ctx, stop := context.WithTimeout(m.ctx, limit)
		defer stop()
		var media *bodyv1.CallMedia
		var address callwire.Address
		why := call.NoMedia
		sdp, err := describe(ctx)
		if err == nil {
			media, err = callsdp.Parse(sdp)
		}
		if err == nil || lends && m.route.conn.Load() == nil { // the page of a lender waits for the relay
			why = call.NoRelay
			address, err = m.route.await(ctx)
		}
		c.e.locked(func() {
			switch {
			case m.ctx.Err() != nil:
				return
			case err != nil:
				c.failMember(m, why, err)
			default:
				then(&bodyv1.CallSignal{Media: media, Address: address.Bytes(), Lent: lends})
			}
			c.settle()
		})
	})
}

// invite sends m an offer.
func (c *Call) invite(m *member) {
	var seed [32]byte
	rand.Read(seed[:])
	offer, err := callwire.NewOffer(seed)
	clear(seed[:])
	if err != nil {
		c.failMember(m, call.NoMedia, err)
	} else if c.open(m) {
		c.negotiate(m, m.session.Offer, func(s *bodyv1.CallSignal) {
			m.offer, s.Kind, s.Key = offer, bodyv1.CallSignal_KIND_OFFER, offer.Key()
			m.send(s)
		})
	}
}

// accept answers the invitation of m.
func (c *Call) accept(m *member) {
	in := m.invitation
	m.invitation = nil
	m.Answer(time.Now())
	m.noteLending(in.GetLent())
	tunnel, key, err := callwire.Accept(in.GetKey(), c.keyContext(m))
	if err != nil {
		c.failMember(m, call.NoPeer, err)
	} else if c.open(m) {
		m.link.connect(tunnel, addressOf(in))
		answer := func(ctx context.Context) (string, error) {
			return m.session.Answer(ctx, callsdp.Build(in.GetMedia(), true))
		}
		c.negotiate(m, answer, func(s *bodyv1.CallSignal) {
			s.Kind, s.Key = bodyv1.CallSignal_KIND_ANSWER, key
			m.send(s)
		})
	}
}

// accepted applies an answer to the offer for m, and reports whether it was the first.
func (c *Call) accepted(m *member, s *bodyv1.CallSignal) bool {
	offer := m.offer
	if offer == nil || callstate.Endpoint(s.GetTo()) != m.Self || !m.Accepted(time.Now(), senderOf(s)) {
		return false
	}
	m.offer = nil
	m.noteLending(s.GetLent())
	tunnel, err := offer.Complete(s.GetKey(), c.keyContext(m))
	if err != nil {
		c.failMember(m, call.NoPeer, err)
		return false
	}
	m.link.connect(tunnel, addressOf(s))
	c.e.wg.Go(func() {
		if err := m.session.Accept(m.ctx, callsdp.Build(s.GetMedia(), false)); err != nil {
			c.e.locked(func() {
				c.failMember(m, call.NoMedia, err)
				c.settle()
			})
		}
	})
	return true
}

// moved applies an address that came by mail.
func (m *member) moved(address callwire.Address) {
	if m.invitation != nil {
		m.invitation.Address = address.Bytes()
		m.route.avoid(address.Node)
	} else if m.link != nil {
		m.link.redirect(address)
	}
}

// tick passes what the link has observed to the state machine.
func (m *member) tick(relayed bool) {
	now := time.Now()
	var seen observations
	if m.link != nil {
		seen = m.link.observe()
	}
	if seen.connected {
		m.Connected(now)
	}
	switch {
	case seen.bye && m.State != call.Connecting: // before that, the mail has the reason
		m.PeerEnded(now, m.Peer, call.OutcomeCompleted)
	case seen.closed && m.ConnectedAt.IsZero():
		m.Fail(now, call.NoMedia)
	case seen.closed:
		m.Fail(now, call.Lost)
	}
	m.Tick(now, seen.heard, relayed)
}
