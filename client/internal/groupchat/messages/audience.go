package messages

import (
	"context"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/outbox"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/ident"
)

// A text or an edit that was never stored goes to the members of the time of sending. One that was stored is encrypted again
// only while the group has gained no reader since. Otherwise the message fails, and the user decides.

// readers returns the accounts that can read what is encrypted for g now. g must have a State.
func readers(g *member.Group) []ident.AccountID {
	all := g.State.Invited()
	for _, m := range g.State.Members() {
		all = append(all, m.Account)
	}
	return all
}

// hasText reports whether an encoded body is a text or an edit.
func hasText(raw []byte) bool {
	body, _ := content.DecodeBody(raw)
	return body.GetText() != nil || body.GetEdit() != nil
}

// IsRepeated reports whether an encoded body is marked as stored before.
func IsRepeated(raw []byte) bool {
	body, _ := content.DecodeBody(raw)
	return body.GetRepeated()
}

// isRepetition reports whether a delivery has a text that any device of the account has stored, or that this one may have stored
// too long ago to find out.
func (c *Messages) isRepetition(tx *store.Tx, delivery store.Delivery) bool {
	life := time.Duration(c.Core.LongTTL()) * time.Second
	mayHaveExpired := delivery.Attempts != 0 && delivery.Audience != 0 && c.Core.NowMS().Sub(delivery.SentAt) >= life
	stored := delivery.AckedBy != (ident.NodeID{}) || mayHaveExpired || tx.WasSeen(c.Core.Me, delivery.Message)
	return stored && hasText(delivery.Body)
}

// catchUpToRepeat applies a group's log before a repetition. An admission need not begin a generation, so the nodes would accept
// a message from a device that has missed it.
func (c *Messages) catchUpToRepeat(ctx context.Context, deliveries ...store.Delivery) error {
	id := ident.GroupID(deliveries[0].Peer)
	repeats := core.Load(c.Core, func(tx *store.Tx) bool {
		if !slices.ContainsFunc(deliveries, func(d store.Delivery) bool { return c.isRepetition(tx, d) }) {
			return false
		}
		g, err := c.Get(tx, id) // the attempt reports any error
		return err == nil && g.Opens() && !c.Replaced(tx, id) && !c.Stranded(tx, id)
	})
	if !repeats {
		return nil
	}
	return c.CatchUp(ctx, id)
}

// checkExcluded is member.Engine.CheckAudience, except for a repetition, whose readers all were entitled to it once.
func (c *Messages) checkExcluded(tx *store.Tx, g *member.Group, delivery store.Delivery) error {
	if c.isRepetition(tx, delivery) {
		return nil
	}
	if body, _ := content.DecodeBody(delivery.Body); body.GetEdit() != nil { // resending a message is consent for its edit too
		m, _ := tx.MessageOf(c.Core.Me, ident.MessageID(body.GetEdit().GetMessageId()))
		delivery.SentAt = max(delivery.SentAt, m.SentAt)
	}
	return c.CheckAudience(tx, g, delivery)
}

// fixAudience records the audience of a delivery that is about to be encrypted, and reports whether it is a repetition.
// Errors: outbox.ErrAudienceGrown.
func (c *Messages) fixAudience(tx *store.Tx, g *member.Group, delivery store.Delivery) (repeated bool, err error) {
	if !c.isRepetition(tx, delivery) {
		if hasText(delivery.Body) {
			tx.SetAudience(delivery.ID, tx.AudienceOf(readers(g)))
		}
		return false, nil
	}
	if !tx.InAudience(tx.DeliveryAudience(delivery.ID), readers(g)) {
		return true, outbox.ErrAudienceGrown
	}
	return true, nil
}
