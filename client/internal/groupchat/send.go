package groupchat

import (
	"crypto/rand"
	"errors"

	"google.golang.org/protobuf/proto"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// A group message is a single outbox delivery, encrypted with the group's keys and stored under this member's
// write key. The account's other devices read it from the group's mailbox, so it needs no copies. Only the
// nodes acknowledge it.

// Moderates reports whether this account may change other members' messages. An unknown group is not an
// error, so that its leftover messages can still be removed locally.
func (c *Groups) Moderates(tx *store.Tx, id ident.GroupID) (bool, error) {
	g, err := c.getNewest(tx, id)
	if errors.Is(err, fault.NotFound) {
		return false, nil
	}
	return err == nil && g.moderatedBy(c.core.Me), err
}

// moderatedBy reports whether a member may change other members' messages.
func (g *group) moderatedBy(id ident.AccountID) bool {
	if g.state == nil {
		return false
	}
	m := g.state.Member(id)
	return m != nil && m.Role >= groups.Moderator
}

// mayWrite returns an error unless this account is a member or is joining.
func (g *group) mayWrite(op string) error {
	switch g.view.Status {
	case Joined, Waiting, Returning:
		return nil
	case Invited:
		return fault.New(fault.Denied, op, "the invitation to the group is still open: accept it first")
	}
	return fault.New(fault.Denied, op, "this account is not a member of the group")
}

// opens reports whether this device has the group's keys.
func (g *group) opens() bool { return g.state != nil && !g.Leaving }

// timer returns the lifetime of the group's messages in seconds, or 0 if they do not expire.
func (g *group) timer() uint32 {
	if g.state == nil {
		return 0
	}
	return min(g.state.Info().Timer, devicesync.MaxTimer)
}

// expire returns the effective timer of a message: its own, capped by the group's.
func (g *group) expire(own *bodyv1.Timer) *bodyv1.Timer {
	limit := g.timer()
	if s := own.GetSeconds(); limit == 0 || own.GetMode() == bodyv1.Timer_MODE_AFTER_SEND &&
		s > 0 && s <= limit {
		return own
	}
	return &bodyv1.Timer{Mode: bodyv1.Timer_MODE_AFTER_SEND, Seconds: limit}
}

// Queue stores a group message and queues its delivery.
func (c *Groups) Queue(tx *store.Tx, fx *core.Effects, id ident.GroupID,
	m conv.Outgoing) (conv.Sent, error) {
	if _, marked := c.viewMarkedJoin(tx, id); marked {
		return conv.Sent{}, fault.New(fault.Denied, "send message",
			"another device has asked to join the group: wait until an admin admits this account")
	}
	g, err := c.getNewest(tx, id)
	if err != nil {
		return conv.Sent{}, err
	}
	return c.queueText(tx, fx, g, m, false)
}

// queueText is Queue for exactly g. claim marks the announcement of a take-over.
func (c *Groups) queueText(tx *store.Tx, fx *core.Effects, g *group, m conv.Outgoing, claim bool) (sent conv.Sent,
	err error) {
	id, conversation := g.ID, c.ConversationOf(g.ID)
	if err := g.mayWrite("send message"); err != nil {
		return sent, err
	}
	text := &bodyv1.Text{Text: m.Text, Mentions: content.MentionBytes(m.Mentions), Attachments: m.Files,
		LinkPreview: m.Link, Automatic: m.Automatic}
	if m.ReplyTo != nil {
		if text.Quote, err = conv.Quote(tx, conversation, *m.ReplyTo, m.ReplyToAuthor); err != nil {
			return sent, err
		}
	}
	text, err = content.Fit(text)
	if err != nil {
		return sent, err
	}
	var expire *bodyv1.Timer
	if m.Expire != nil && m.Expire.After > 0 {
		expire = m.Expire.Body()
	}
	body := &bodyv1.Body{Kind: &bodyv1.Body_Text{Text: text}, Expire: g.expire(expire), TakeOver: claim}
	c.attachProfile(tx, id, body)
	raw, err := proto.Marshal(body)
	if err != nil {
		return sent, fault.Wrap(fault.Internal, "encode message", err)
	}
	ms := unixms.Of(fx.Now)
	row := store.Message{ID: m.ID, Sender: c.core.Me, Conversation: conversation.String(), Mine: true,
		Text: m.Text, Body: raw,
		SentAt: ms, ReceivedAt: ms, ReplyTo: m.ReplyTo, HandedOut: true, State: store.StateQueued}
	c.convs.SetExpiry(&row, body.GetExpire(), ms)
	if !tx.AddMessage(&row) {
		return c.convs.SentBefore(tx, m.ID)
	}
	if err := c.queueGroupDelivery(tx, g, store.Delivery{Kind: store.DeliveryGroup, Peer: id.Key(),
		Message: m.ID,
		SentAt:  ms, Body: raw, Due: conv.Due(tx, m.ID)}); err != nil {
		return sent, err
	}
	c.convs.EndDraft(tx, row.Conversation, ms)
	fx.Kick(id)
	c.expectReply(fx, id)
	c.convs.EmitQueued(fx, &row)
	return conv.Sent{ID: m.ID, Conversation: row.Conversation, QueuedAt: fx.Now}, tx.Err()
}

// queueGroupDelivery queues a delivery to a group. If the keys are available it is encrypted right away, so
// that sending needs no second transaction.
func (c *Groups) queueGroupDelivery(tx *store.Tx, g *group, leg store.Delivery) error {
	if g.opens() && leg.Due != store.Held {
		s, err := c.sealGroup(tx, g.ID, outgoing{ID: leg.Message, SentAt: leg.SentAt, Body: leg.Body})
		switch {
		case err == nil:
			leg.Sealed, leg.Certs = s.Blob, uint64(s.Generation)
		case errors.Is(err, fault.Invalid):
			return err
		}
	}
	tx.AddDelivery(&leg)
	return tx.Err()
}

// QueueChange queues a change to a group's messages and returns the encoded body. A change that is private to
// the account is sent only to its other devices.
func (c *Groups) QueueChange(tx *store.Tx, id ident.GroupID, stamp store.Stamp,
	body *bodyv1.Body) ([]byte, error) {
	own := content.StaysHome(body)
	if !own {
		id = c.Newest(tx, id)
		c.core.Kick(id)
		c.attachProfile(tx, id, body)
	}
	raw, err := proto.Marshal(body)
	if err != nil {
		return nil, fault.Wrap(fault.Internal, "encode message", err)
	}
	if own {
		if c.core.Keys.ManyDevices() {
			c.convs.QueueCopy(tx, conv.Copy{SentCopy: account.SentCopy{To: id.Key(),
				ID: stamp.Change, SentAt: stamp.At, Body: raw}})
		}
		return raw, tx.Err()
	}
	g, err := c.get(tx, id)
	if err != nil {
		return nil, err
	}
	if err := g.mayWrite("change message"); err != nil {
		return nil, err
	}
	return raw, c.queueGroupDelivery(tx, g, store.Delivery{Kind: store.DeliveryGroup, Peer: id.Key(),
		Message: stamp.Change,
		SentAt:  stamp.At, Body: raw})
}

// toldKey returns the store key for the profile version last sent to a group.
func toldKey(id ident.GroupID) string { return "told/" + id.String() }

// attachProfile adds this account's profile to b if the group has not received its latest version.
func (c *Groups) attachProfile(tx *store.Tx, id ident.GroupID, b *bodyv1.Body) {
	if c.people.AddProfile(tx, b, unixms.Time(tx.Number(toldKey(id)))) {
		tx.SetNumber(toldKey(id), uint64(b.Profile.ChangedAt))
	}
}

// introduced is the largest group in which a new member announces its name on joining. In larger groups the
// name is sent with the first message.
const introduced = 100

// introduce sends this account's profile to the other members.
func (c *Groups) introduce(tx *store.Tx, g *group) error {
	body := new(bodyv1.Body)
	if len(g.state.Members()) <= introduced {
		c.attachProfile(tx, g.ID, body)
	}
	if body.Profile == nil {
		return tx.Err()
	}
	raw, err := proto.Marshal(body)
	if err != nil {
		return fault.Wrap(fault.Internal, "encode profile", err)
	}
	leg := store.Delivery{Kind: store.DeliveryGroup, Peer: g.ID.Key(), SentAt: c.core.NowMS(), Body: raw}
	rand.Read(leg.Message[:])
	return c.queueGroupDelivery(tx, g, leg)
}

// QueueErase queues a moderator's deletion of a message from the nodes, if its envelope hash is known.
func (c *Groups) QueueErase(tx *store.Tx, id ident.GroupID, m *store.Message) {
	if len(m.Envelope) == len(envelope.Hash{}) {
		tx.AddDelivery(&store.Delivery{Kind: store.DeliveryErase, Peer: c.Newest(tx, id).Key(), Message: m.ID,
			SentAt: c.core.NowMS(),
			Body:   m.Envelope})
	}
}

// ApplySentCopy applies an account-private change that another device made to a group conversation.
func (c *Groups) ApplySentCopy(tx *store.Tx, fx *core.Effects, cp *account.SentCopy,
	storedAt unixms.Time) error {
	if body, ok := content.DecodeBody(cp.Body); ok && content.StaysHome(body) {
		id := ident.GroupID(cp.To)
		c.convs.ApplyChange(tx, fx, conv.Origin{By: c.core.Me, Conversation: id.String(), InGroup: true,
			Stamp: store.Stamp{At: content.Capped(cp.SentAt, storedAt), Change: cp.ID}}, body, cp.Body)
	}
	return tx.Err()
}

// resetProfileSent makes the next message to a group carry the profile again if a member has joined.
func (c *Groups) resetProfileSent(tx *store.Tx, g *group, b before) {
	for _, m := range g.state.Members() {
		if m.Joined > b.Index && m.Account != c.core.Me {
			tx.SetNumber(toldKey(g.ID), 0)
			return
		}
	}
}
