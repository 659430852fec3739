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
	c.judge(tx, o)
	switch {
	case o.err != nil:
		c.unopened(tx, fx, o)
		return tx.Err()
	case o.in != nil && o.in.Link != nil:
		c.Hooks.LinkRequest(tx, fx, o.in.Link)
		return tx.Err()
	case c.disowns(tx, o):
		c.core.Doubt(tx, fx) // its author may be honest
		return tx.Err()
	case o.in != nil:
		if err := c.applyOlder(tx, fx, o); err != nil {
			return err
		}
		return c.applyMail(tx, fx, o)
	case o.doc != nil:
		return c.Hooks.Delta(tx, fx, o.doc, o.env)
	}
	if take := c.Hooks.Copies[o.kind]; take != nil {
		return c.core.Contain(c.core.Me, o.env, func() error { return take(tx, fx, o.copy, o.env.StoredAt) })
	}
	return nil // a kind from another version
}

// disowns reports whether a removed device of this account may have written o.
func (c *Inbox) disowns(tx *store.Tx, o *opened) bool {
	if o.in == nil {
		return c.core.UndoneRemovals(tx).DisownBlob(o.env.Body, o.env.StoredAt)
	}
	return o.in.Sender == c.core.Me && c.core.UndoneRemovals(tx).Disown(o.in.SenderG, o.env.StoredAt)
}

// applyOlder applies the held messages that the certificates in o verify.
func (c *Inbox) applyOlder(tx *store.Tx, fx *core.Effects, o *opened) error {
	if !o.in.Verified {
		return nil
	}
	if err := c.people.LearnSender(tx, fx, o.in, o.env.StoredAt); err != nil {
		return err
	}
	_, _, err := c.applyVerified(tx, fx, o.in.Sender, o.replaced, 0)
	return err
}

// unopened records an envelope that this device cannot decrypt. Mail for a key that it lacks is counted, and
// reported once; anything else is noise or forgery.
func (c *Inbox) unopened(tx *store.Tx, fx *core.Effects, o *opened) {
	if errors.Is(o.err, fault.NotFound) && o.env.Namespace == envelope.Inbox {
		n := metaUnopened.Get(tx) + 1
		metaUnopened.Set(tx, n)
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
		if tx.DropUnverifiedCopies(in.Sender, in.ID) {
			fx.Emit(core.Event{Kind: core.EventContact, Contact: &in.Sender})
		}
		if !tx.Seen(in.Sender, in.ID, unixms.Of(fx.Now)) {
			c.applyRepetition(tx, fx, &Mail{Incoming: in, From: p, Body: body, Envelope: o.env})
			return tx.Err()
		}
		// Also for a blocked sender, whose next message then causes no notification.
		c.people.LearnTagKey(tx, in.Sender, body.GetTagKey())
	}
	if len(body.GetTagKey()) > 0 && !content.Greets(body) { // it has notified
		c.people.NoteArrival(in.Sender, o.env.Seq, o.env.StoredAt)
		c.people.NoteOwnChainUsed(tx, in.Sender)
	}
	if body == nil {
		return tx.Err()
	}
	m := &Mail{Incoming: in, From: p, Body: body, Envelope: o.env}
	kind := c.kindOf(body)
	if c.people.Block(tx, in.Sender).Covers(o.env.StoredAt) {
		// Without its receipt, a message from before the block would be reported as failed.
		if in.Verified && body.GetReceipt().GetKind() == bodyv1.Receipt_KIND_DELIVERED {
			return c.HandleReceipt(tx, fx, m)
		}
		if kind.Apply != nil && in.Verified && content.PassesBlock(body) {
			return kind.Apply(tx, fx, m)
		}
		return tx.Err()
	}
	if kind.ApplyUnverified != nil {
		return kind.ApplyUnverified(tx, fx, m)
	}
	if !in.Verified {
		c.people.SuspectLag(tx, fx, &m.From)
		return c.HoldUnverified(tx, fx, m)
	}
	capDates(body, o.env.StoredAt)
	c.people.LearnProfile(tx, fx, &m.From, body.GetProfile())
	if body.GetProfile() != nil {
		if err := c.Hooks.Profile(tx, fx, m); err != nil {
			return err
		}
	}
	if c.people.LearnAccess(tx, &m.From, body.GetAccess()) {
		defer c.Hooks.Accepted(tx, fx, in.Sender.Key()) // after the receipt that m may be
	}
	if kind.Apply != nil {
		return kind.Apply(tx, fx, m)
	}
	return c.handleMessage(tx, fx, m)
}

// applyRepetition applies a verified message that has arrived before.
func (c *Inbox) applyRepetition(tx *store.Tx, fx *core.Effects, m *Mail) {
	sentAt := content.Capped(m.SentAt, m.Envelope.StoredAt)
	old, shown := tx.MessageOf(m.Sender, m.ID)
	// Only the sender can make a copy with a later time, so a node gets no receipt by replaying one.
	if shown && old.SentAt < sentAt && m.From.Approved && !c.people.Blocked(tx, m.Sender) {
		c.AcknowledgeUnseen(tx, fx, m, m.ID)
	}
	c.unmark(tx, fx, m)
	c.convs.Duplicate(tx, fx, &store.Message{ID: m.ID, Sender: m.Sender, Conversation: m.Sender.String(),
		MailboxSeq: m.Envelope.Seq, StoredAt: m.Envelope.StoredAt, SentAt: sentAt})
}

// unmark clears the mark of an unverified message that has arrived again, verified.
func (c *Inbox) unmark(tx *store.Tx, fx *core.Effects, m *Mail) {
	old, shown := tx.MessageOf(m.Sender, m.ID)
	if shown && old.Unverified && old.Conversation == m.Sender.String() && old.Text == m.Body.GetText().GetText() {
		old.Unverified = false
		tx.SaveMessage(&old)
		c.convs.EmitUpdate(tx, fx, old)
	}
}

// capDates limits the dates of a sender's profile and access key. The later date wins, so a device could otherwise set
// values that outlast its removal.
func capDates(body *bodyv1.Body, storedAt unixms.Time) {
	if p := body.GetProfile(); p != nil {
		p.ChangedAt = min(p.ChangedAt, int64(storedAt))
	}
	if a := body.GetAccess(); a != nil {
		a.Since = min(a.Since, int64(storedAt))
	}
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
