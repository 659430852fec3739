package calls

import (
	"crypto/rand"
	"math/big"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/starling-swarm/starling/client/call"
	"github.com/starling-swarm/starling/client/internal/callstate"
	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/inbox"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// An invitation is a received offer of a direct call.
type invitation struct {
	From   ident.AccountID `json:"from"`
	SentAt unixms.Time     `json:"sent_at"`
	Seq    envelope.Seq    `json:"seq"`
	Body   []byte          `json:"body"`

	signal *bodyv1.CallSignal
}

func (in invitation) row(outcome bodyv1.CallRecord_Outcome) row {
	r := in.signal.GetRecord()
	return row{id: idOf(in.signal), peer: in.From, caller: in.From, seq: in.Seq, record: &bodyv1.CallRecord{
		Outcome: outcome, Video: r.GetVideo(), StartedAt: min(r.GetStartedAt(), int64(in.SentAt))}}
}

func (e *Calls) savedInvitation() (in invitation, ok bool) {
	_ = e.core.View(func(tx *store.Tx) error { // a store that fails ends Run
		body := new(bodyv1.Body)
		if in, ok = metaRinging.Lookup(tx); ok && proto.Unmarshal(in.Body, body) == nil {
			in.signal = signalOf(body)
		}
		return nil
	})
	return in, in.signal.GetKind() == bodyv1.CallSignal_KIND_OFFER
}

func forgetInvitation(tx *store.Tx) error {
	metaRinging.Clear(tx)
	return tx.Err()
}

func (e *Calls) mayTalkTo(id ident.AccountID) (ok bool) {
	_ = e.core.View(func(tx *store.Tx) error {
		ok = e.isContact(tx, id)
		return nil
	})
	return ok
}

func (e *Calls) isContact(tx *store.Tx, id ident.AccountID) bool {
	p, err := e.people.Get(tx, id)
	return err == nil && p.Approved && !e.people.Blocked(tx, id) && !e.people.Contested(tx, &p.Peer)
}

// winningID derives from a random ID one that wins a collision with other. It returns the random one if other is so
// small that the result might not be unique.
func winningID(random, other ident.MessageID) (id ident.MessageID) {
	const uniqueBits = 96
	n, limit := new(big.Int).SetBytes(random[:]), new(big.Int).SetBytes(other[:])
	if limit.BitLen() < uniqueBits {
		return random
	}
	n.Mod(n, limit).FillBytes(id[:])
	return id
}

// dial calls an account, which approves it as a message does.
func (c *Call) dial(peer ident.AccountID) error {
	err := c.e.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		p, err := c.e.people.Get(tx, peer)
		if err != nil {
			return err
		}
		if c.e.people.Contested(tx, &p.Peer) {
			return people.ErrContested(peer)
		}
		if _, err := c.e.people.Approve(tx, &p, unixms.Of(fx.Now)); err != nil {
			return err
		}
		c.e.people.Save(tx, p)
		c.unaccepted = p.Access.IsZero()
		// The peer may still wait in a call that did not ring here. Its offer is gone, so this call must be the one
		// that continues.
		recent, err := tx.Messages(store.Query{Conversation: peer.String(), Sender: &peer, Calls: true,
			Since: unixms.Of(fx.Now).Add(-callstate.RingFor - clockSlack), Newest: true, Limit: 1})
		if len(recent) > 0 {
			c.id = winningID(c.id, recent[0].ID)
		}
		return err
	})
	if err == nil {
		c.members = []*member{c.newMember(callstate.Dial(time.Now(), c.self, callstate.RingFor), peer, c.id)}
		c.invite(c.members[0])
	}
	return err
}

// HandleMail applies a signal from a verified account that is not blocked. Only a contact gets a reply, so
// nothing tells others that a device is online.
func (e *Calls) HandleMail(tx *store.Tx, fx *core.Effects, m *inbox.Mail) error {
	s := signalOf(m.Body)
	if s == nil || m.Sender == e.core.Me || e.people.Contested(tx, &m.From.Peer) {
		return tx.Err()
	}
	if !m.From.Approved {
		if s.GetKind() == bodyv1.CallSignal_KIND_OFFER {
			e.hold(tx, fx, m, s)
		}
		return tx.Err()
	}
	in := invitation{From: m.Sender, SentAt: sentAt(m.SentAt, m.Envelope.StoredAt), Seq: m.Envelope.Seq,
		Body: m.Incoming.Body, signal: s}
	switch s.GetKind() {
	case bodyv1.CallSignal_KIND_OFFER:
		fx.Then(func() { e.locked(func() { e.invited(in) }) })
		return tx.Err()
	case bodyv1.CallSignal_KIND_TAKEN, bodyv1.CallSignal_KIND_HANG_UP:
		// Every device of the account sees these, whether or not it takes part.
		r := in.row(s.GetRecord().GetOutcome())
		r.record.Seconds = s.GetRecord().GetSeconds()
		if !s.GetCaller() {
			r.caller, r.updateOnly = e.core.Me, true
		}
		e.saveRow(tx, fx, r, false)
	}
	fx.Then(func() { e.locked(func() { e.signalled(m.Sender, s) }) })
	return tx.Err()
}

// invited decides what an invitation does: ring, join a call in the other direction, or leave a missed call.
func (e *Calls) invited(in invitation) {
	id, c := idOf(in.signal), e.current
	if !e.running || c != nil && c.id == id {
		return
	}
	known, enabled := false, false
	_ = e.core.View(func(tx *store.Tx) error {
		_, known = tx.MessageOf(in.From, id)
		known = known || len(tx.Changes(id, in.From)) > 0 // its row was removed
		enabled = e.core.Setting(tx, devicesync.SettingCalls)
		return nil
	})
	switch {
	case known || !e.mayTalkTo(in.From):
	case e.core.NowMS().Sub(in.SentAt) >= callstate.RingFor || !enabled:
		e.update(func(tx *store.Tx, fx *core.Effects) error {
			e.saveRow(tx, fx, in.row(bodyv1.CallRecord_OUTCOME_MISSED), false)
			return tx.Err()
		})
	case c == nil:
		c = e.newCall(in.From)
		c.adopt(in)
		c.ring(in)
		c.begin()
		return
	case c.room == nil && c.state() == call.Calling && c.members[0].account == in.From:
		c.collide(in)
	case c.room == nil && c.state() == call.Ringing && c.members[0].account == in.From:
		c.fail(call.Missed, nil) // the caller has died and calls again
		c.settle()
		e.invited(in)
	default:
		e.refuse(in)
	}
	if e.current == nil {
		e.update(func(tx *store.Tx, _ *core.Effects) error { return forgetInvitation(tx) })
	}
}

// adopt makes c the call of an invitation.
func (c *Call) adopt(in invitation) {
	r := in.row(bodyv1.CallRecord_OUTCOME_UNSPECIFIED)
	c.id, c.seq, c.video, c.startedAt = r.id, r.seq, r.record.Video, unixms.Time(r.record.StartedAt)
	c.outgoing, c.announced = false, false
	sent := time.Now().Add(-max(c.e.core.NowMS().Sub(in.SentAt), 0))
	m := c.newMember(callstate.Ring(sent, c.self, senderOf(in.signal)), in.From, c.id)
	m.invitation, c.members = in.signal, []*member{m}
	c.route.avoid(addressOf(in.signal).Node)
}

func (c *Call) ring(in invitation) {
	c.e.update(func(tx *store.Tx, fx *core.Effects) error {
		metaRinging.Set(tx, in)
		if c.e.ManualRinging {
			return tx.Err()
		}
		return c.queueRinging(tx, fx)
	})
}

func (c *Call) queueRinging(tx *store.Tx, fx *core.Effects) error {
	c.rang = true
	return c.queueSignal(tx, fx, c.members[0], &bodyv1.CallSignal{Kind: bodyv1.CallSignal_KIND_RINGING})
}

func (c *Call) answer(opts call.Options) {
	c.use(opts)
	c.accept(c.members[0])
	c.settle()
}

// collide handles an invitation from the account that c is calling. One of the two calls continues.
func (c *Call) collide(in invitation) {
	if c.announced && callstate.Wins(c.id, idOf(in.signal)) {
		return
	}
	if own := c.members[0]; c.announced {
		c.e.update(func(tx *store.Tx, fx *core.Effects) error {
			return c.queueEnd(tx, fx, own, c.record(bodyv1.CallRecord_OUTCOME_SUPERSEDED), true)
		})
	}
	c.members[0].close()
	c.adopt(in)
	c.route.leaveShared()
	c.accept(c.members[0])
	c.settle()
}

// refuse answers an invitation while another call is in progress.
func (e *Calls) refuse(in invitation) {
	r := in.row(bodyv1.CallRecord_OUTCOME_BUSY)
	s := &bodyv1.CallSignal{Kind: bodyv1.CallSignal_KIND_HANG_UP, CallId: r.id[:], Record: r.record,
		From: make([]byte, len(callstate.Endpoint{})), To: in.signal.GetFrom()}
	rand.Read(s.From)
	e.update(func(tx *store.Tx, fx *core.Effects) error {
		e.saveRow(tx, fx, r, false)
		return e.queueMail(tx, fx, in.From, s)
	})
}

// signalled applies any signal but an invitation.
func (e *Calls) signalled(from ident.AccountID, s *bodyv1.CallSignal) {
	c := e.current
	if c == nil || c.room != nil || c.id != idOf(s) || c.members[0].account != from {
		return
	}
	switch m := c.members[0]; s.GetKind() {
	case bodyv1.CallSignal_KIND_RINGING:
		m.PeerRings()
	case bodyv1.CallSignal_KIND_ANSWER:
		if c.accepted(m, s) {
			taken := &bodyv1.CallSignal{Kind: bodyv1.CallSignal_KIND_TAKEN,
				Record: c.record(bodyv1.CallRecord_OUTCOME_ANSWERED)}
			e.update(func(tx *store.Tx, fx *core.Effects) error {
				e.saveRow(tx, fx, c.row(taken.Record), true)
				return c.queueSignal(tx, fx, m, taken)
			})
		}
	case bodyv1.CallSignal_KIND_TAKEN:
		m.Taken(time.Now(), callstate.Endpoint(s.GetTo()))
	case bodyv1.CallSignal_KIND_MOVE:
		if senderOf(s) == m.Peer {
			m.moved(addressOf(s))
		}
	case bodyv1.CallSignal_KIND_HANG_UP:
		m.PeerEnded(time.Now(), senderOf(s), conv.OutcomeOf(s.GetRecord().GetOutcome()))
	}
	c.settle()
}

// recordEnd writes the row of a direct call that has ended, and tells the other account if it must know.
func (c *Call) recordEnd() {
	m := c.members[0]
	record := c.record(outcomes[m.Outcome])
	if !m.ConnectedAt.IsZero() {
		record.Seconds = uint32(m.EndedAt.Sub(m.ConnectedAt).Seconds() + 0.5)
		if m.Outcome == call.OutcomeFailed {
			record.Seconds = max(record.Seconds, 1) // see call.Record.Dropped
		}
	}
	c.e.update(func(tx *store.Tx, fx *core.Effects) error {
		if err := forgetInvitation(tx); err != nil || c.outgoing && !c.announced {
			return err
		}
		return c.queueEnd(tx, fx, m, record, m.Tell)
	})
}

func (c *Call) queueEnd(tx *store.Tx, fx *core.Effects, m *member, r *bodyv1.CallRecord, tell bool) error {
	c.e.saveRow(tx, fx, c.row(r), tell)
	if !tell || c.e.people.Blocked(tx, m.account) {
		return tx.Err()
	}
	return c.queueSignal(tx, fx, m, &bodyv1.CallSignal{Kind: bodyv1.CallSignal_KIND_HANG_UP, Record: r})
}
