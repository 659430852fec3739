package groupchat

import (
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/membership"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// dropLateOffers drops the unanswered invitations that a removed device has sent in a stranger's name.
func (c *Groups) dropLateOffers(tx *store.Tx, fx *core.Effects, from ident.AccountID, deadline unixms.Time) error {
	for g := range c.stored(tx) {
		if g.view.Status != Invited {
			continue
		}
		g.record.Drop(func(o membership.Offer) bool { return o.From == from && o.At > deadline })
		if err := c.settleAndShare(tx, fx, g); err != nil {
			return err
		}
	}
	return tx.Err()
}

// Inviter returns the sender of a group's open invitation, if there is one.
func (c *Groups) Inviter(id ident.GroupID) (from ident.AccountID, ok bool) {
	c.core.View(func(tx *store.Tx) error {
		if g, err := c.getNewest(tx, id); err == nil && g.view.Status == Invited {
			from, ok = g.view.Offer.From, true
		}
		return nil
	})
	return from, ok
}
