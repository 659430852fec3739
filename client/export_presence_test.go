package client

import (
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/ident"
)

// Repeat sends an own message again, with a later time.
func (c *Client) Repeat(to ident.AccountID, id ident.MessageID) error {
	return c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		m, _ := tx.MessageOf(c.core.Me, id)
		tx.AddDelivery(&store.Delivery{Kind: store.DeliveryReceipt, Peer: to.Key(), Message: id, SentAt: c.core.NowMS(),
			Body: m.Body})
		fx.Kick(to)
		return tx.Err()
	})
}

// ForgetReceipt makes an own message count as stored only.
func (c *Client) ForgetReceipt(id ident.MessageID) error {
	return c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		m, _ := tx.MessageOf(c.core.Me, id)
		m.State, m.DeliveredAt = store.StateStored, 0
		c.convs.SaveState(tx, fx, &m)
		return tx.Err()
	})
}

// HasReceipt reports whether an own message counts as delivered.
func (c *Client) HasReceipt(id ident.MessageID) (has bool) {
	c.core.View(func(tx *store.Tx) error {
		m, _ := tx.MessageOf(c.core.Me, id)
		has = m.State == store.StateDelivered
		return nil
	})
	return has
}

// AnnounceProfile sends each contact the empty message that also announces a recovery.
func (c *Client) AnnounceProfile() error { return c.core.Update(c.announceProfile) }
