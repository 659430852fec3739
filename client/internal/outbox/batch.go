package outbox

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/stall"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Messages queued for one mailbox, for example after an hour offline, are sent in one request: the nodes store
// all of them in order, or none. Special cases are left to deliver.

// batchable reports whether a delivery can be sent in a batch: it has no failed attempt, and is sealed mail or for the other devices.
func batchable(delivery store.Delivery, now time.Time) bool {
	if delivery.Attempts > 0 || delivery.Sealed != nil && core.SealExpired(delivery, now) {
		return false
	}
	if isOwnCopy(delivery) {
		return true
	}
	mail := delivery.Kind == store.DeliveryMessage || delivery.Kind == store.DeliveryReceipt || delivery.Kind == store.DeliveryGroup
	return mail && delivery.Sealed != nil
}

// fitBatch returns the longest prefix of deliveries that can be sent together. A batch is no larger than the largest
// message, which any link must be able to carry before the timeout.
func fitBatch(deliveries []store.Delivery, now time.Time) []store.Delivery {
	size := 0
	for i, delivery := range deliveries {
		size += len(delivery.Sealed)
		if delivery.Sealed == nil {
			size += len(delivery.Body)*5/4 + 1024 // the most that sealing pads it to
		}
		if i > 0 && (size > account.MaxBlob || !batchable(delivery, now) || isOwnCopy(delivery) != isOwnCopy(deliveries[0])) {
			return deliveries[:i]
		}
	}
	return deliveries
}

// batchAfter returns the next batch after the deliveries in flight, which range from first to last, and whether
// that batch is full.
func (o *Outbox) batchAfter(first, last store.Delivery) (deliveries []store.Delivery, full bool, err error) {
	const most = envelope.MaxOps - 1 // one operation refers to the previous batch
	now := o.core.Net.Now()
	err = o.core.View(func(tx *store.Tx) error {
		// An older delivery that has become due, such as a message whose upload has finished, goes first.
		if oldest, _, _ := tx.NextDelivery(last.Peer, unixms.Of(now)); oldest.ID == first.ID {
			deliveries = tx.DeliveriesAfter(last, unixms.Of(now), most)
		}
		return tx.Err()
	})
	if err != nil || len(deliveries) == 0 || !batchable(deliveries[0], now) {
		return nil, false, err
	}
	fit := fitBatch(deliveries, now)
	return fit, len(fit) == most || len(fit) < len(deliveries), nil
}

// launch sends the sendable deliveries in one request. If after is not nil, they are stored only if that
// envelope is. If launch sends nothing, alone is the number of deliveries to try individually.
func (o *Outbox) launch(ctx context.Context, requests *sync.WaitGroup, deliveries []store.Delivery,
	after *envelope.Hash) (f *flight, alone int, err error) {
	send, err := o.senderOf(deliveries[0], after)
	if err != nil {
		return nil, len(deliveries), nil //nolint:nilerr // the attempt at the first reports the error
	}
	mailbox, _ := o.core.MailboxOf(deliveries[0].Peer) // the request fails without one
	o.core.Warm(core.PurposeSend, mailbox)
	ctx, stop := stall.WithTimeout(ctx, core.DeliveryTimeout)
	f = &flight{done: make(chan struct{})}
	for _, delivery := range deliveries {
		var ok bool
		if ok, err = o.checkSendable(ctx, delivery); !ok { // withdrawing it may have dropped later ones too
			break
		}
		if o.senderSuperseded(delivery) && o.sealMail(ctx, &delivery, 0) != nil {
			alone = 1 // its own attempt reports the error
			break
		}
		f.deliveries, f.size = append(f.deliveries, delivery), f.size+len(delivery.Sealed)
	}
	if err == nil && len(f.deliveries) > 0 { // withdraw must know which messages may have been stored
		err = o.core.UpdateLazy(func(tx *store.Tx, _ *core.Effects) error {
			for _, delivery := range f.deliveries {
				tx.NoteBatched(delivery.ID)
			}
			return tx.Err()
		})
	}
	if err != nil || len(f.deliveries) == 0 {
		stop()
		return nil, alone, err
	}
	if n := len(f.deliveries); n > 1 && n == len(deliveries) && o.Hooks.Deliveries[deliveries[0].Kind].TryAll == nil {
		f.last = new(envelope.HashOf(mailbox, envelope.Inbox, [envelope.KeySize]byte{}, f.deliveries[n-1].Sealed))
	}
	requests.Go(func() {
		defer close(f.done)
		defer stop()
		f.path, f.err = send(f.record(ctx), f.deliveries)
	})
	return f, 0, nil
}

var errNeedsWork = errors.New("without an access key, each message needs a proof of work")

// senderOf returns the function that sends a batch which begins with first. after is as for launch.
func (o *Outbox) senderOf(first store.Delivery,
	after *envelope.Hash) (func(context.Context, []store.Delivery) (ident.Path, error), error) {
	if all := o.Hooks.Deliveries[first.Kind].TryAll; all != nil {
		return all, nil
	}
	p, err := o.people.Lookup(ident.AccountID(first.Peer))
	if err != nil {
		return nil, err
	}
	if p.AccessKey() == nil {
		return nil, errNeedsWork
	}
	return func(ctx context.Context, deliveries []store.Delivery) (ident.Path, error) {
		var mail []envelope.Store
		for _, delivery := range deliveries {
			mail = append(mail, o.mailOf(ctx, &p, delivery))
		}
		return o.core.MailAfter(ctx, core.PurposeSend, p.Mailbox(), p.AccessKey(), after, mail...)
	}, nil
}

// isOwnCopy reports whether DeliverCopies can store a delivery.
func isOwnCopy(delivery store.Delivery) bool {
	switch delivery.Kind {
	case store.DeliveryCopy, store.DeliveryAnnounce, store.DeliveryFetched, store.DeliveryJournal, store.DeliveryGroupCopy,
		store.DeliverySummary:
		return true
	}
	return false
}

// DeliverCopies is DeliverOwn for a batch. A new device gets a journal entry for each week of the account's life, and a brief run
// queues more copies than it could store one by one.
func (o *Outbox) DeliverCopies(ctx context.Context, deliveries []store.Delivery) (ident.Path, error) {
	var puts []envelope.Op
	for _, delivery := range deliveries {
		if delivery.Sealed == nil {
			if err := o.sealOwn(&delivery); err != nil {
				return ident.Path{}, err
			}
		}
		puts = append(puts, envelope.Store{Namespace: envelope.Sync, TTL: o.life(delivery), Body: delivery.Sealed})
	}
	return o.storeCopies(ctx, puts...)
}
