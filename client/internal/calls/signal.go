package calls

import (
	"cmp"
	"crypto/rand"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/starling-swarm/starling/client/internal/callsdp"
	"github.com/starling-swarm/starling/client/internal/callstate"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/calling/callwire"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// clockSlack is the largest difference between the client times of two devices.
const clockSlack = 5 * time.Second

// signalOf returns the signal in a body, or nil if there is none or it is malformed. The other functions
// rely on the sizes that it checks.
func signalOf(body *bodyv1.Body) *bodyv1.CallSignal {
	s := cmp.Or(body.GetCallSignal(), body.GetNotice().GetSignal())
	const endpoint = len(callstate.Endpoint{})
	if len(s.GetCallId()) != len(ident.MessageID{}) || len(s.GetFrom()) != endpoint {
		return nil
	}
	if len(s.GetTo()) == 0 {
		s.To = make([]byte, endpoint)
	}
	ok := len(s.GetTo()) == endpoint
	hasAddress := len(s.GetAddress()) == callwire.AddressSize
	describes := func(keySize int) bool {
		return hasAddress && len(s.GetKey()) == keySize && callsdp.Check(s.GetMedia()) == nil
	}
	switch s.GetKind() {
	case bodyv1.CallSignal_KIND_OFFER:
		ok = ok && describes(callwire.OfferKeySize)
	case bodyv1.CallSignal_KIND_ANSWER:
		ok = ok && describes(callwire.AnswerKeySize)
	case bodyv1.CallSignal_KIND_MOVE, bodyv1.CallSignal_KIND_JOIN:
		ok = ok && hasAddress
	}
	if !ok {
		return nil
	}
	return s
}

func idOf(s *bodyv1.CallSignal) ident.MessageID        { return ident.MessageID(s.GetCallId()) }
func senderOf(s *bodyv1.CallSignal) callstate.Endpoint { return callstate.Endpoint(s.GetFrom()) }

func addressOf(s *bodyv1.CallSignal) callwire.Address {
	return callwire.AddressOf([callwire.AddressSize]byte(s.GetAddress()))
}

func moveSignal(to callwire.Address) *bodyv1.CallSignal {
	return &bodyv1.CallSignal{Kind: bodyv1.CallSignal_KIND_MOVE, Address: to.Bytes()}
}

// sentAt returns when a signal was sent. A signal can wait in an outbox as well as in a mailbox, and neither
// its sender nor a node can make it look fresh alone.
func sentAt(bySender, byMailbox unixms.Time) unixms.Time {
	return min(bySender.Add(clockSlack), byMailbox)
}

func inNotice(s *bodyv1.CallSignal) *bodyv1.Body {
	return &bodyv1.Body{Kind: &bodyv1.Body_Notice{Notice: &bodyv1.Notice{Signal: s}}}
}

// update runs a transaction. A call goes on although its store fails, until a deadline ends it.
func (e *Calls) update(f func(*store.Tx, *core.Effects) error) {
	if err := e.core.UpdateLazy(f); err != nil {
		e.core.Log.Warn("call signal not stored", "error", err)
	}
}

// signal completes s and queues it for m.
func (c *Call) signal(m *member, s *bodyv1.CallSignal) {
	c.e.update(func(tx *store.Tx, fx *core.Effects) error { return c.queueSignal(tx, fx, m, s) })
}

func (c *Call) queueSignal(tx *store.Tx, fx *core.Effects, m *member, s *bodyv1.CallSignal) error {
	s.CallId, s.From, s.To = m.id[:], m.Self[:], m.Peer[:]
	if group, ok := c.peer.(ident.GroupID); ok {
		return c.e.groups.QueueSignal(tx, fx, group, inNotice(s))
	}
	s.Caller = m.Outgoing
	if s.Record == nil {
		s.Record = c.record(bodyv1.CallRecord_OUTCOME_UNSPECIFIED)
	}
	if len(s.GetAddress()) > 0 {
		c.announced, c.address = true, addressOf(s)
	}
	if s.GetKind() == bodyv1.CallSignal_KIND_OFFER {
		c.e.saveRow(tx, fx, c.row(s.Record), true)
	}
	return c.e.queueMail(tx, fx, m.account, s)
}

// queueMail queues a signal for an account. It has the life of any mail, because a short one would mark it
// for the nodes.
func (e *Calls) queueMail(tx *store.Tx, fx *core.Effects, to ident.AccountID, s *bodyv1.CallSignal) error {
	body := inNotice(s)
	if s.GetKind() == bodyv1.CallSignal_KIND_OFFER {
		body.Kind = &bodyv1.Body_CallSignal{CallSignal: s}
		p, err := e.people.Get(tx, to)
		if err != nil {
			return err
		}
		e.people.AttachProfile(tx, &p, body)
		e.people.Save(tx, p)
	}
	raw, err := proto.Marshal(body)
	if err != nil {
		return err
	}
	delivery := store.Delivery{Kind: store.DeliveryReceipt, Peer: to.Key(), SentAt: unixms.Of(fx.Now), Body: raw}
	rand.Read(delivery.Message[:])
	tx.AddDelivery(&delivery)
	fx.Kick(to)
	return tx.Err()
}
