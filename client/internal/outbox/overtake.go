package outbox

import (
	"context"
	"errors"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/ident"
)

// isReceipt reports whether a delivery only acknowledges messages. Its kind also covers invitations and signals.
func isReceipt(delivery store.Delivery) bool {
	if delivery.Kind != store.DeliveryReceipt {
		return false
	}
	body, _ := content.DecodeBody(delivery.Body)
	return body.GetReceipt() != nil
}

// mayOvertake reports whether next need not wait for the acknowledgement of first, a receipt or a copy. No order depends
// on a receipt or on a queued copy, and a quick reply or a second message would otherwise take twice as long.
func mayOvertake(next, first store.Delivery) bool {
	if isReceipt(first) {
		return !isReceipt(next)
	}
	return next.Kind == store.DeliveryQueued
}

// deliverOvertakable is deliver for a receipt or a copy. It also sends the next delivery, if that may overtake it.
func (o *Outbox) deliverOvertakable(ctx context.Context, first store.Delivery, wake <-chan struct{}) error {
	firstCtx := ctx
	if isReceipt(first) { // one from a copy of the profile is still true, so it does not wait for the fencing token
		firstCtx = core.Fenced(ctx)
	}
	done := make(chan error, 1)
	go func() { done <- o.deliver(firstCtx, first) }()
	for {
		var next []store.Delivery
		now := o.core.NowMS()
		o.core.View(func(tx *store.Tx) error { // the worker will see any error again
			if oldest, _, _ := tx.NextDelivery(first.Peer, now); oldest.ID == first.ID {
				next = tx.DeliveriesAfter(first, now, 1)
			}
			return nil
		})
		if len(next) > 0 && next[0].Attempts <= 0 && mayOvertake(next[0], first) {
			err := o.deliver(ctx, next[0])
			return errors.Join(err, <-done)
		}
		select {
		case err := <-done:
			return err
		case <-wake:
		}
	}
}

// passing returns the oldest delivery to a peer that can be sent while all others wait.
func (o *Outbox) passing(tx *store.Tx, peer ident.PeerKey) (store.Delivery, bool) {
	kind, passes := store.DeliveryReceipt, isGreeting
	if why, _ := o.absent.Load(peer); why == held {
		kind, passes = store.DeliveryGroup, content.PassesHold
	} else if o.core.BehindFor(tx, peer) == nil {
		return store.Delivery{}, false
	}
	for _, delivery := range tx.DeliveriesTo(peer, kind) {
		if passes(delivery.Body) {
			return delivery, true
		}
	}
	return store.Delivery{}, false
}
