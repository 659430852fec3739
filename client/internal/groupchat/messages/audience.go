package messages

import (
	"time"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/outbox"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/ident"
)

// A text that was never stored goes to the members of the time of sending. One that was stored is encrypted again only
// while the group has gained no reader since. Otherwise it fails, and the user decides.

// readers returns the accounts that can read what is encrypted for g now. g must have a State.
func readers(g *member.Group) []ident.AccountID {
	all := g.State.Invited()
	for _, m := range g.State.Members() {
		all = append(all, m.Account)
	}
	return all
}

func isText(raw []byte) bool {
	body, _ := content.DecodeBody(raw)
	return body.GetText() != nil
}

// fixAudience records the audience of a text that is about to be encrypted. Errors: outbox.ErrAudienceGrown.
func (c *Messages) fixAudience(tx *store.Tx, g *member.Group, delivery *store.Delivery) error {
	if !isText(delivery.Body) {
		return nil
	}
	if !c.wasStored(tx, delivery) {
		tx.SetAudience(delivery.ID, tx.AudienceOf(readers(g)))
		return nil
	}
	if !tx.InAudience(tx.DeliveryAudience(delivery.ID), readers(g)) {
		return outbox.ErrAudienceGrown
	}
	return nil
}

// wasStored reports whether any device of the account has stored the message of a delivery, or this one may have done so too
// long ago to find out.
func (c *Messages) wasStored(tx *store.Tx, delivery *store.Delivery) bool {
	if delivery.AckedBy != (ident.NodeID{}) || tx.WasSeen(c.Core.Me, delivery.Message) {
		return true
	}
	life := time.Duration(c.Core.LongTTL()) * time.Second
	return delivery.Attempts != 0 && delivery.Audience != 0 && c.Core.NowMS().Sub(delivery.SentAt) >= life
}
