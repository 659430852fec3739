package inbox

import (
	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// Ignore is the handler of the kinds that have no effect in a direct conversation.
func Ignore(tx *store.Tx, _ *core.Effects, _ *Mail) error { return tx.Err() }

// handleMessage applies a message to the conversation with its sender: a change to another message, text, voice,
// or a kind that only a later version can show.
func (c *Inbox) handleMessage(tx *store.Tx, fx *core.Effects, in *Mail) error {
	p, body, env := in.From, in.Body, in.Envelope
	s := conv.Origin{By: in.Sender, Conversation: in.Sender.String(), MailboxSeq: env.Seq, StoredAt: env.StoredAt,
		Stamp: store.Stamp{At: content.Capped(in.SentAt, env.StoredAt), Change: in.ID}}
	if c.convs.ApplyChange(tx, fx, s, body, in.Incoming.Body) {
		return tx.Err()
	}
	m := store.Message{ID: in.ID, Sender: in.Sender, Conversation: in.Sender.String(), Request: !p.Approved &&
		in.Sender != c.core.Me, Text: body.GetText().GetText(), Body: in.Incoming.Body,
		SentAt:     content.Capped(in.SentAt, env.StoredAt),
		ReceivedAt: unixms.Of(fx.Now), StoredAt: env.StoredAt, ReplyTo: content.ReplyTo(body),
		MailboxSeq: env.Seq,
		Mentioned:  content.Concerns(body.GetText(), in.Sender.String(), c.core.Me)}
	quiet := m.Request && !c.core.Setting(tx, devicesync.SettingRequests)
	m.HandedOut = quiet
	if !c.convs.AddMessage(tx, fx, &m, body.GetExpire()) {
		c.applyRepetition(tx, fx, in) // it may have come with a history or a backup
		return tx.Err()
	}
	if quiet {
		c.convs.EmitUpdate(tx, fx, m)
	} else {
		c.convs.EmitMessage(tx, fx, m)
	}
	if m.Deleted { // its deletion came first
		c.AcknowledgeUnseen(tx, fx, in, in.ID)
	} else if p.Approved {
		fx.Delivered(in.Sender, in.ID)
	}
	return tx.Err()
}

func idsOf(r *bodyv1.Receipt) (ids []ident.MessageID) {
	for _, b := range r.GetMessageIds() {
		ids = append(ids, ident.MessageID(b))
	}
	return ids
}

// HandleReceipt applies a delivery or read receipt, and stops tracking its messages for resending.
func (c *Inbox) HandleReceipt(tx *store.Tx, fx *core.Effects, m *Mail) error {
	r := m.Body.GetReceipt()
	if len(r.GetGroup()) > 0 {
		if r.GetKind() == bodyv1.Receipt_KIND_READ && (m.From.Approved || c.Hooks.Knows(tx, m.Sender)) {
			conversation := c.Hooks.ConversationOf(tx, ident.GroupID(r.GetGroup()))
			stamp := store.Stamp{At: content.Capped(m.SentAt, m.Envelope.StoredAt), Change: m.ID}
			c.convs.ApplyGroupReceipt(tx, fx, m.Sender, conversation.String(), r.GetMessageIds(), stamp)
		}
		return tx.Err()
	}
	switch r.GetKind() {
	case bodyv1.Receipt_KIND_QUERY:
		return c.answerQuery(tx, fx, m)
	case bodyv1.Receipt_KIND_MISSING:
		c.Hooks.Missing(tx, fx, m.Sender, idsOf(r))
		return tx.Err()
	}
	var shown, rest [][]byte
	for _, b := range r.GetMessageIds() {
		tx.DropUndelivered(m.Sender.Key(), ident.MessageID(b))
		if _, ok := tx.MessageOf(c.core.Me, ident.MessageID(b)); ok {
			shown = append(shown, b)
		} else {
			rest = append(rest, b)
		}
	}
	if len(rest) > 0 {
		rest = c.Hooks.HiddenReceipt(tx, fx, m.Sender, rest)
	}
	r.MessageIds = append(shown, rest...)
	for _, id := range c.convs.ApplyReceipt(tx, fx, m.Sender, r, m.Envelope.StoredAt) {
		tx.DropDelivered(id)
	}
	return tx.Err()
}
