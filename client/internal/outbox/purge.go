package outbox

import (
	"math"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/ident"
)

// Purge drops the deliveries that hold the content of a message that was deleted, cleared or has expired. Without
// it they would stay for as long as the device is offline. running says whether attempts may be in flight. Errors:
// those of the store.
func (o *Outbox) Purge(running bool) error {
	var stale, tracked []store.Delivery
	if err := o.core.View(func(tx *store.Tx) error {
		tx.EachDelivery(func(delivery store.Delivery) {
			if o.isStale(tx, delivery) {
				stale = append(stale, delivery)
			}
		})
		for _, u := range tx.ExpiredUndelivered(math.MaxInt64) {
			// Of the tracked messages, only reactions keep their content.
			if body, _ := content.DecodeBody(u.Body); body.GetReaction() != nil && o.isStale(tx, u.Delivery) {
				tracked = append(tracked, u.Delivery)
			}
		}
		return tx.Err()
	}); err != nil || len(stale)+len(tracked) == 0 {
		return err
	}
	for _, delivery := range stale {
		if !isUnsent(delivery) {
			continue
		}
		if running && delivery.Due != store.Held {
			delivery.Attempts = 1
		}
		if err := o.withdraw(delivery); err != nil {
			return err
		}
	}
	return o.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		for _, delivery := range tracked {
			tx.DropUndelivered(delivery.Peer, delivery.Message)
		}
		for _, delivery := range stale {
			tx.DropDelivery(delivery.ID)
			fx.Then(func() { o.Kick(delivery.Peer) }) // a retraction may be queued
			m, ok := tx.MessageOf(o.core.Me, delivery.Message)
			if !ok || !m.Deleted {
				continue
			}
			if m.State == store.StateQueued && m.Conversation == o.core.Me.String() {
				tx.RemoveForGood(&m, o.core.NowMS()) // a note that will never be stored
				o.core.Doubt(tx, fx)
			} else if delivery.Kind == store.DeliveryCopy {
				o.core.Doubt(tx, fx) // without the copy, the other devices have no message to mark as deleted
			}
		}
		fx.Then(o.Removed.Fire)
		return tx.Err()
	})
}

// isStale reports whether a delivery holds a text, an edit, a reaction or a draft that its conversation no longer has.
func (o *Outbox) isStale(tx *store.Tx, delivery store.Delivery) bool {
	gone := func(author ident.AccountID, id []byte) bool {
		m, ok := tx.MessageOf(author, ident.MessageID(id))
		return !ok || m.Deleted
	}
	raw := delivery.Body
	switch delivery.Kind {
	case store.DeliveryMessage, store.DeliveryGroup, store.DeliveryDraft:
	case store.DeliveryQueued:
		return len(raw) == len(ident.MessageID{}) && gone(o.core.Me, raw)
	case store.DeliveryCopy:
		sent, err := account.DecodeSentCopy(raw)
		if err != nil {
			return false
		}
		raw = sent.Body
	default:
		return false
	}
	body, ok := content.DecodeBody(raw)
	switch {
	case !ok:
		return false
	case body.GetText() != nil:
		return gone(o.core.Me, delivery.Message[:])
	case body.GetEdit() != nil:
		return gone(o.core.Me, body.GetEdit().GetMessageId())
	case body.GetReaction() != nil:
		return gone(ident.AccountID(body.GetReaction().GetAuthor()), body.GetReaction().GetMessageId())
	case body.GetDraft().GetText() != "":
		current, _ := tx.Draft(body.GetDraft().GetConversation())
		return current != body.GetDraft().GetText()
	}
	return false
}
