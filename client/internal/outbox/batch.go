package outbox

import (
	"context"
	"errors"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/stall"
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

// deliverBatch makes one attempt at several deliveries. If some of them may stand in the way of the others it
// returns how many are to be tried alone.
func (o *Outbox) deliverBatch(ctx context.Context, legs []store.Delivery) (alone int, err error) {
	ctx, stop := stall.WithTimeout(ctx, core.DeliveryTimeout)
	defer stop()
	p, err := o.people.Lookup(ident.AccountID(legs[0].Peer))
	if err != nil || p.AccessKey() == nil { // each message of a stranger costs work of its own
		return len(legs), nil //nolint:nilerr // the attempt at the first says what is wrong
	}
	o.core.Warm(core.PurposeSend, p.Mailbox())
	var passed []store.Delivery
	var mail []envelope.Store
	for _, leg := range legs {
		ok, err := o.checkSendable(ctx, leg)
		if err != nil {
			return 0, err
		}
		if !ok { // what is behind it may have gone with it
			break
		}
		passed, mail = append(passed, leg), append(mail, mailOf(leg))
	}
	if len(passed) == 0 {
		return 0, nil
	}
	var by ident.NodeID
	path, err := o.core.Mail(core.NoteStorage(ctx, &by), core.PurposeSend, p.Mailbox(), p.AccessKey(),
		mail...)
	switch {
	case err == nil:
		return 0, o.markAllStored(path, by, passed...)
	case errors.Is(err, fault.Unavailable):
		return 0, o.markDelayed(passed[0], err)
	}
	return len(passed), nil
}
