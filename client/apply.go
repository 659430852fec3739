package client

import (
	"context"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// applySentCopy applies a message that another device of the account sent. The recipient's approval comes
// from the contacts document, whose delta is sent before the copy.
func (c *Client) applySentCopy(tx *store.Tx, fx *core.Effects, b []byte, storedAt unixms.Time) error {
	cp, err := account.DecodeSentCopy(b)
	if err == nil && cp.To[0] == ident.GroupType {
		return c.groups.ApplySentCopy(tx, fx, cp, storedAt)
	}
	if err != nil || cp.To[0] != ident.AccountType {
		return nil
	}
	peer := ident.AccountID(cp.To)
	p, err := c.people.Get(tx, peer)
	if err != nil {
		return nil // invalid account ID
	}
	if p.Certs == nil {
		p.Certs = cp.Certs
	}
	if peer != c.core.Me && !p.Named {
		p.Named = true
		fx.Then(c.in.Verify)
	}
	if peer != c.core.Me {
		c.people.Save(tx, p)
	}
	body, ok := content.DecodeBody(cp.Body)
	if !ok {
		return tx.Err()
	}
	sentAt := content.Capped(cp.SentAt, storedAt)
	s := conv.Origin{By: c.core.Me, Conversation: peer.String(),
		Stamp: store.Stamp{At: sentAt, Change: cp.ID}}
	if c.convs.ApplyChange(tx, fx, s, body, cp.Body) {
		return tx.Err()
	}
	m := store.Message{ID: cp.ID, Sender: c.core.Me, Conversation: peer.String(), Mine: true,
		Text: body.GetText().GetText(), Body: cp.Body,
		SentAt: sentAt, ReceivedAt: unixms.Of(fx.Now), ReplyTo: content.ReplyTo(body), HandedOut: true,
		State: store.StateStored, StoredAt: min(storedAt, unixms.Of(fx.Now))}
	c.convs.EndDraft(tx, m.Conversation, sentAt)
	if old, ok := tx.MessageOf(m.Sender, m.ID); ok { // it was shown as queued, or is being resent
		c.convs.Merge(tx, fx, old, &m)
		return tx.Err()
	}
	// A device that was offline can store a copy long after the message, encrypted for the devices of that time.
	if !c.core.Withheld(tx, sentAt) && c.convs.AddMessage(tx, fx, &m, body.GetExpire()) {
		c.convs.EmitMessage(tx, fx, m)
	}
	return tx.Err()
}

// deliverQueued is the Deliverer of store.DeliveryQueued. It reads the message at each attempt, so that one that was
// stored or deleted meanwhile is not sent.
func (c *Client) deliverQueued(ctx context.Context, delivery store.Delivery) (path ident.Path, err error) {
	var id ident.MessageID
	copy(id[:], delivery.Body)
	delivery.Body, err = c.histories.QueuedRecords(id)
	if err != nil || delivery.Body == nil {
		return path, err
	}
	delivery.Sealed = nil
	return c.out.DeliverOwn(ctx, delivery)
}
