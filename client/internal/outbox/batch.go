package outbox

import (
	"context"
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

// Messages that wait for one mailbox, as after an hour without a network, leave in one request: the nodes
// store all of them, in their order, or none. What stands out is left to deliver, which knows what to do.

// batchable reports whether a delivery can leave with others: it is mail, sealed, and nothing went wrong with
// it yet.
func batchable(leg store.Delivery, now time.Time) bool {
	return (leg.Kind == store.DeliveryMessage || leg.Kind == store.DeliveryReceipt) && leg.Sealed != nil &&
		leg.Attempts == 0 && !core.SealExpired(leg, now)
}

// fitBatch returns the first of deliveries that can leave together: no more bytes than one message may have,
// which any link has to carry in time.
func fitBatch(legs []store.Delivery, now time.Time) []store.Delivery {
	size := 0
	for i, leg := range legs {
		if size += len(leg.Sealed); i > 0 && (size > account.MaxBlob || !batchable(leg, now)) {
			return legs[:i]
		}
	}
	return legs
}

// batchAfter returns the deliveries that can leave together behind those in flight, which reach from first to
// last, and whether no more would fit.
func (o *Outbox) batchAfter(first, last store.Delivery) (legs []store.Delivery, full bool, err error) {
	const most = envelope.MaxOps - 1 // one operation names the batch before
	now := o.core.Net.Now()
	err = o.core.View(func(tx *store.Tx) error {
		// An older delivery that has become due, as a message whose files are stored, goes first.
		if oldest, _, _ := tx.NextDelivery(last.Peer, unixms.Of(now)); oldest.ID == first.ID {
			legs = tx.DeliveriesAfter(last, unixms.Of(now), most)
		}
		return tx.Err()
	})
	if err != nil || len(legs) == 0 || !batchable(legs[0], now) {
		return nil, false, err
	}
	fit := fitBatch(legs, now)
	return fit, len(fit) == most || len(fit) < len(legs), nil
}

// launch sends the deliveries that may leave in one request, to be stored only after the envelope after, if that
// is not nil. If it sends nothing, alone is how many deliveries are to be tried one by one.
func (o *Outbox) launch(ctx context.Context, requests *sync.WaitGroup, legs []store.Delivery,
	after *envelope.Hash) (f *flight, alone int, err error) {
	p, err := o.people.Lookup(ident.AccountID(legs[0].Peer))
	if err != nil || p.AccessKey() == nil { // each message of a stranger costs work of its own
		return nil, len(legs), nil //nolint:nilerr // the attempt at the first says what is wrong
	}
	o.core.Warm(core.PurposeSend, p.Mailbox())
	ctx, stop := stall.WithTimeout(ctx, core.DeliveryTimeout)
	f = &flight{done: make(chan struct{})}
	var mail []envelope.Store
	for _, leg := range legs {
		var ok bool
		if ok, err = o.checkSendable(ctx, leg); !ok { // what is behind it may have gone with it
			break
		}
		f.legs, f.size, mail = append(f.legs, leg), f.size+len(leg.Sealed), append(mail, mailOf(leg))
	}
	if err != nil || len(mail) == 0 {
		stop()
		return nil, 0, err
	}
	if n := len(mail); n > 1 && n == len(legs) {
		f.last = new(envelope.HashOf(p.Mailbox(), envelope.Inbox, [envelope.KeySize]byte{}, mail[n-1].Body))
	}
	requests.Go(func() {
		defer close(f.done)
		defer stop()
		f.path, f.err = o.core.MailAfter(core.NoteStorage(ctx, &f.by), core.PurposeSend, p.Mailbox(),
			p.AccessKey(), after, mail...)
	})
	return f, 0, nil
}
