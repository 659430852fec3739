package outbox

import (
	"context"
	"errors"
	"time"

	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/unixms"
)

// confirmBatch is the maximum number of acknowledged deliveries checked in one pass.
const confirmBatch = 256

// runConfirmer confirms acknowledged deliveries with a second replica until ctx ends. Deliveries that were sent
// together are checked together.
func (o *Outbox) runConfirmer(ctx context.Context) {
	for ctx.Err() == nil {
		gone := o.Removed.Watch()
		var deliveries []store.Delivery
		var at unixms.Time
		now := o.core.NowMS()
		if err := o.core.View(func(tx *store.Tx) error {
			// The oldest delivery sets the deadline, and newer ones are checked with it.
			deliveries, at = tx.AckedDeliveries(now.Add(-o.core.Tunables.Confirm/2), confirmBatch)
			if len(deliveries) > 0 && deliveries[0].Due > now.Add(-o.core.Tunables.Confirm) {
				deliveries, at = nil, deliveries[0].Due
			}
			return tx.Err()
		}); err != nil {
			o.fail(err)
			return
		}
		var err error
		if len(deliveries) > 0 {
			err = o.core.WaitOnline(ctx)
		}
		for len(deliveries) > 0 && ctx.Err() == nil {
			var batch []store.Delivery
			batch, deliveries = sameRoute(deliveries)
			err = errors.Join(err, o.confirm(ctx, batch)) // an unresponsive swarm must not block others
		}
		var broken *core.StoreError
		switch {
		case errors.As(err, &broken):
			o.fail(err)
			return
		case err != nil:
			o.core.Log.Debug("acknowledgements not confirmed", "error", err)
			retry.Sleep(ctx, o.core.Tunables.Confirm)
		case at > 0:
			retry.Sleep(ctx, at.Sub(o.core.NowMS())+o.core.Tunables.Confirm)
		default:
			select {
			case <-gone:
			case <-ctx.Done():
			}
		}
	}
}

// sameRoute splits off the deliveries that share the mailbox and the acknowledging node of the first, up to the
// limit of one request.
func sameRoute(deliveries []store.Delivery) (batch, rest []store.Delivery) {
	first := deliveries[0]
	for _, l := range deliveries {
		if l.Peer == first.Peer && l.AckedBy == first.AckedBy && len(batch) < envelope.MaxOps {
			batch = append(batch, l)
		} else {
			rest = append(rest, l)
		}
	}
	return batch, rest
}

// confirm drops the deliveries that a second replica has, and resends the rest through another node.
func (o *Outbox) confirm(ctx context.Context, deliveries []store.Delivery) error {
	mailbox, err := o.core.MailboxOf(deliveries[0].Peer)
	if err != nil {
		return err
	}
	var there, missing []store.Delivery
	for _, l := range deliveries {
		// Skip the check after half of the TTL: the envelope may be about to expire.
		if half := time.Duration(o.life(l)) * time.Second / 2; o.core.Net.Now().Sub(l.Due.Time()) < half {
			missing = append(missing, l)
		} else {
			there = append(there, l)
		}
	}
	asked, silent := []ident.NodeID{deliveries[0].AckedBy}, false
	for len(missing) > 0 {
		r := &envelope.Request{Mailbox: mailbox, Mode: envelope.Each}
		for _, l := range missing {
			ns := o.Hooks.Deliveries[l.Kind].Namespace
			r.Ops = append(r.Ops, envelope.Has{Namespace: ns,
				Hash: envelope.HashOf(mailbox, ns, [envelope.KeySize]byte{}, l.Sealed)})
		}
		resp, by, err := o.core.Ask(ctx, r, nil, asked...)
		if errors.Is(err, fault.NotFound) {
			if len(asked) == 1 { // the swarm has one replica
				there, missing = append(there, missing...), nil
			}
			break
		}
		if err != nil && len(asked) == 1 {
			return err
		}
		if err != nil {
			silent = true
			break
		}
		asked = append(asked, by)
		var left []store.Delivery
		for i, l := range missing {
			if resp.Results[i].Existed {
				there = append(there, l)
			} else {
				left = append(left, l)
			}
		}
		missing = left
	}
	if len(missing) > 0 {
		if !silent { // the silent replica may have it while the others lag
			o.core.Log.Warn("a storage node acknowledged what no other has; sending it again elsewhere",
				"node", deliveries[0].AckedBy.Short(), "count", len(missing))
		}
		o.core.Net.Elsewhere(mailbox, deliveries[0].AckedBy)
	}
	return o.core.ApplyIncoming(func(tx *store.Tx, fx *core.Effects) error {
		for _, l := range there {
			tx.DropDelivery(l.ID)
		}
		for _, l := range missing {
			tx.ResendDelivery(l.ID, unixms.Of(fx.Now))
			o.markUnstored(tx, fx, l, "a node acknowledged the message, but no other replica has it: "+
				"sending it again")
			fx.Then(func() { o.Kick(l.Peer) })
		}
		return tx.Err()
	})
}

// markUnstored moves a stored message back to the queued state.
func (o *Outbox) markUnstored(tx *store.Tx, fx *core.Effects, l store.Delivery, why string) {
	m, ok := tx.MessageOf(o.core.Me, l.Message)
	if !ok || m.State != store.StateStored || l.Kind != store.DeliveryMessage &&
		l.Kind != store.DeliveryGroup {
		return
	}
	m.State, m.StoredAt, m.Replicas = store.StateQueued, 0, 0
	m.Cause = conv.EncodeCause(fault.New(fault.Unavailable, "send message "+m.ID.Short(), "%s", why))
	o.convs.SaveState(tx, fx, &m)
}
