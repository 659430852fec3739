package inbox

import (
	"errors"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// apply takes one opened envelope into the store. What cannot be opened or is malformed is dropped and
// counted: an error of this function is one of the store.
func (c *Inbox) apply(tx *store.Tx, a *core.Batch, o *opened) error {
	switch {
	case o.err != nil:
		c.unopened(tx, a, o)
		return tx.Err()
	case o.in != nil && o.in.Link != nil:
		c.table.link(tx, a, o.in.Link)
		return tx.Err()
	case o.in != nil:
		if o.in.Verified { // what it proves to be of the same sender came before
			if _, _, err := c.settle(tx, a, o.in.Sender, o.in.Chain, 0); err != nil {
				return err
			}
		}
		return c.incoming(tx, a, o)
	case o.doc != nil:
		return c.table.delta(tx, a, o.doc, o.env)
	}
	if take := c.table.copies[o.kind]; take != nil {
		return take(tx, a, o.copy, o.env.StoredAt)
	}
	return nil // of another version
}

// unopened counts what this device cannot read. Mail from before it joined is reported once; the rest is
// noise or forgery.
func (c *Inbox) unopened(tx *store.Tx, a *core.Batch, o *opened) {
	if errors.Is(o.err, fault.NotFound) && o.env.Namespace == envelope.Inbox {
		n := tx.Number(store.MetaUnopened) + 1
		tx.SetNumber(store.MetaUnopened, n)
		if n == 1 {
			a.Tell(core.Fact{Kind: core.FactNotice,
				Text: "a message could not be opened: it was sealed to a key that this device does not " +
					"have or has erased"})
		}
	}
	c.core.Log.Debug("envelope not opened", "namespace", int(o.env.Namespace), "error", o.err)
}

// incoming takes in a message of another account (or of the own one to itself).
func (c *Inbox) incoming(tx *store.Tx, a *core.Batch, o *opened) error {
	in := o.in
	p, err := c.people.Get(tx, in.Sender)
	if err != nil {
		return err
	}
	if in.Verified {
		if !tx.Seen(in.Sender, in.ID, unixms.Of(a.Now)) {
			// Only the sender can make a copy with a later time, so a node gets no receipt by replaying one.
			sentAt := content.Capped(in.SentAt, o.env.StoredAt)
			if old, ok := tx.MessageOf(in.Sender, in.ID); ok && old.SentAt < sentAt && p.Approved &&
				!c.people.Blocked(in.Sender) {
				a.Delivered(in.Sender, in.ID)
			}
			tx.Correct(in.Sender, in.ID, o.env.Seq, o.env.StoredAt, sentAt)
			return tx.Err()
		}
		c.people.LearnSender(tx, a, &p, in)
	}
	if c.people.Block(in.Sender).Covers(o.env.StoredAt) {
		return tx.Err()
	}
	body, ok := content.DecodeBody(in.Body)
	if !ok {
		return tx.Err()
	}
	m := &Mail{Incoming: in, From: p, Body: body, Envelope: o.env}
	if take := c.table.unverified[kindOf(body)]; take != nil {
		return take(tx, a, m)
	}
	if !in.Verified {
		return c.claim(tx, a, m)
	}
	c.people.LearnProfile(tx, a, &m.From, body.GetProfile())
	if c.people.LearnAccess(tx, &m.From, body.GetAccess()) && c.accepted != nil {
		defer c.accepted(tx, a, in.Sender.Key()) // after the receipt that m may be
	}
	if take := c.table.mail[kindOf(body)]; take != nil {
		return take(tx, a, m)
	}
	return c.table.rest(tx, a, m)
}

// queueReceipts acknowledges what came from approved contacts.
func (c *Inbox) queueReceipts(tx *store.Tx, a *core.Batch) error {
	for peer, ids := range a.Receipts {
		if peer == c.core.Me {
			continue
		}
		if err := c.rows.QueueReceipts(tx, peer, bodyv1.Receipt_KIND_DELIVERED, ids, unixms.Of(a.Now)); err != nil {
			return err
		}
		a.Kick(peer)
	}
	return nil
}
