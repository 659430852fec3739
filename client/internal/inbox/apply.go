package inbox

import (
	"errors"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// apply applies one opened envelope to the store. Undecryptable envelopes are dropped, and malformed ones are
// dropped or leave a placeholder, so any error ends the transaction.
func (c *Inbox) apply(tx *store.Tx, fx *core.Effects, o *opened) error {
	c.reverify(tx, o)
	switch {
	case o.err != nil:
		c.unopened(tx, fx, o)
		return tx.Err()
	case o.in != nil && o.in.Link != nil:
		c.handlers.link(tx, fx, o.in.Link)
		return tx.Err()
	case o.in != nil:
		if o.in.Verified { // first apply the sender's held messages, which are older
			if _, _, err := c.applyVerified(tx, fx, o.in.Sender, o.in.Chain, nil, 0); err != nil {
				return err
			}
		}
		return c.applyMail(tx, fx, o)
	case o.doc != nil:
		return c.handlers.delta(tx, fx, o.doc, o.env)
	}
	if take := c.handlers.copies[o.kind]; take != nil {
		return c.core.Contain(c.core.Me, o.env, func() error { return take(tx, fx, o.copy, o.env.StoredAt) })
	}
	return nil // a kind from another version
}

// unopened records an envelope that this device cannot decrypt. Mail for a key that it lacks is counted, and
// reported once; anything else is noise or forgery.
func (c *Inbox) unopened(tx *store.Tx, fx *core.Effects, o *opened) {
	if errors.Is(o.err, fault.NotFound) && o.env.Namespace == envelope.Inbox {
		n := tx.Number(store.MetaUnopened) + 1
		tx.SetNumber(store.MetaUnopened, n)
		if n == 1 {
			c.core.Doubt(tx, fx)
			fx.Emit(core.Event{Kind: core.EventNotice,
				Text: "a message could not be opened: it was encrypted to a key that this device does not " +
					"have or has erased",
				Reason: reason.Of(reason.Undecryptable)})
		}
	}
	if errors.Is(o.err, fault.NotFound) && o.env.Namespace == envelope.Sync {
		c.core.Doubt(tx, fx)
	}
	c.core.Log.Debug("envelope not opened", "namespace", int(o.env.Namespace), "error", o.err)
}

// applyMail applies a message from another account, or from this account to itself.
func (c *Inbox) applyMail(tx *store.Tx, fx *core.Effects, o *opened) error {
	return c.convs.ApplyBody(c.core.Me, o.env, o.in.Body, func(body *bodyv1.Body, raw []byte) error {
		in := *o.in
		in.Body = raw
		return c.applyBody(tx, fx, &opened{env: o.env, in: &in}, body)
	})
}

// applyBody is applyMail with the decoded body, which is nil if it is to be dropped.
func (c *Inbox) applyBody(tx *store.Tx, fx *core.Effects, o *opened, body *bodyv1.Body) error {
	in := o.in
	p, err := c.people.Get(tx, in.Sender)
	if err != nil {
		return err
	}
	if in.Verified {
		if !tx.Seen(in.Sender, in.ID, unixms.Of(fx.Now)) {
			// Only the sender can make a copy with a later time, so a node gets no receipt by replaying one.
			sentAt := content.Capped(in.SentAt, o.env.StoredAt)
			if old, ok := tx.MessageOf(in.Sender, in.ID); ok && old.SentAt < sentAt && p.Approved &&
				!c.people.Blocked(in.Sender) {
				c.AcknowledgeUnseen(tx, fx, &Mail{Incoming: in, From: p}, in.ID)
			}
			c.convs.Duplicate(tx, fx, &store.Message{ID: in.ID, Sender: in.Sender, Conversation: in.Sender.String(),
				MailboxSeq: o.env.Seq, StoredAt: o.env.StoredAt, SentAt: sentAt})
			return tx.Err()
		}
		c.people.LearnSender(tx, fx, &p, in)
	}
	if in.Verified { // also of a blocked sender, whose next message then causes no notification
		c.people.LearnTagKey(tx, in.Sender, body.GetTagKey())
	}
	if len(body.GetTagKey()) > 0 {
		c.people.NoteArrival(in.Sender, o.env.Seq, o.env.StoredAt)
	}
	if body == nil {
		return tx.Err()
	}
	m := &Mail{Incoming: in, From: p, Body: body, Envelope: o.env}
	if c.people.Block(in.Sender).Covers(o.env.StoredAt) {
		// Without its receipt, a message from before the block would be reported as failed.
		if in.Verified && body.GetReceipt().GetKind() == bodyv1.Receipt_KIND_DELIVERED {
			return c.handleReceipt(tx, fx, m)
		}
		if take := c.handlers.mail[kindOf(body)]; take != nil && in.Verified && content.PassesBlock(body) {
			return take(tx, fx, m)
		}
		return tx.Err()
	}
	if take := c.handlers.unverified[kindOf(body)]; take != nil {
		return take(tx, fx, m)
	}
	if !in.Verified {
		return c.holdUnverified(tx, fx, m)
	}
	c.people.LearnProfile(tx, fx, &m.From, body.GetProfile())
	if body.GetProfile() != nil && c.handlers.profile != nil {
		if err := c.handlers.profile(tx, fx, m); err != nil {
			return err
		}
	}
	if c.people.LearnAccess(tx, &m.From, body.GetAccess()) && c.accepted != nil {
		defer c.accepted(tx, fx, in.Sender.Key()) // after the receipt that m may be
	}
	if take := c.handlers.mail[kindOf(body)]; take != nil {
		return take(tx, fx, m)
	}
	return c.handlers.rest(tx, fx, m)
}

// queueReceipts queues delivery receipts for messages from approved contacts.
func (c *Inbox) queueReceipts(tx *store.Tx, fx *core.Effects) error {
	for peer, ids := range fx.Receipts {
		if peer == c.core.Me {
			continue
		}
		if err := c.convs.QueueReceipts(tx, peer, bodyv1.Receipt_KIND_DELIVERED, ids,
			unixms.Of(fx.Now)); err != nil {
			return err
		}
		c.queueOwed(tx, fx, peer) // they reveal nothing more
		fx.Kick(peer)
	}
	return nil
}
