package outbox

import (
	"context"
	"errors"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
)

// isReceipt reports whether a delivery only acknowledges messages. Its kind also covers invitations and signals.
func isReceipt(leg store.Delivery) bool {
	if leg.Kind != store.DeliveryReceipt {
		return false
	}
	body, _ := content.DecodeBody(leg.Body)
	return body.GetReceipt() != nil
}

// deliverReceipt is deliver for a receipt. No order depends on one, so deliveries that are queued meanwhile do
// not wait for its acknowledgement; otherwise a quick reply would often take twice as long.
func (o *Outbox) deliverReceipt(ctx context.Context, receipt store.Delivery, wake <-chan struct{}) error {
	done := make(chan error, 1)
	// A receipt from a copy of the profile is still true, so it does not wait for the fencing token.
	go func() { done <- o.deliver(core.Fenced(ctx), receipt) }()
	for {
		var next []store.Delivery
		now := o.core.NowMS()
		o.core.View(func(tx *store.Tx) error { // the worker will see any error again
			if oldest, _, _ := tx.NextDelivery(receipt.Peer, now); oldest.ID == receipt.ID {
				next = tx.DeliveriesAfter(receipt, now, 1)
			}
			return nil
		})
		if len(next) > 0 && next[0].Attempts <= 0 && !isReceipt(next[0]) {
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
