package core

import (
	"context"
	"errors"
	"time"

	"github.com/starling-swarm/starling/client/internal/grind"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// MaxBatch bounds how many envelopes one transaction applies.
const MaxBatch = grind.Batch

// Drain passes envelopes from queue to take until queue is closed, batching those that are ready.
func Drain(queue <-chan envelope.Envelope, take func([]envelope.Envelope) error) error {
	for first := range queue {
		batch := []envelope.Envelope{first}
	more:
		for len(batch) < MaxBatch {
			select {
			case e, ok := <-queue:
				if !ok {
					break more
				}
				batch = append(batch, e)
			default:
				break more
			}
		}
		if err := take(batch); err != nil {
			return err
		}
	}
	return nil
}

// InSegments splits a batch at the envelopes of namespace last. In order, it passes each of those to alone
// and each run between them to stretch.
func InSegments(ctx context.Context, batch []envelope.Envelope, last envelope.Namespace,
	stretch func(context.Context, []envelope.Envelope) error, alone func(context.Context,
		envelope.Envelope) error) error {
	start := 0
	for i, e := range batch {
		if e.Namespace != last {
			continue
		}
		if err := stretch(ctx, batch[start:i]); err != nil {
			return err
		}
		if err := alone(ctx, e); err != nil {
			return err
		}
		start = i + 1
	}
	return stretch(ctx, batch[start:])
}

const DeliveryTimeout = 20 * time.Second // per attempt

// HeadOf returns the head reported by a Stale error, or 0. A replica must have reached it to be up to date.
func HeadOf(err error) envelope.Seq {
	var f *fault.Error
	if errors.As(err, &f) && f.Kind == fault.Stale {
		return envelope.Seq(f.Head)
	}
	return 0
}

// Superseded reports whether a node refused an authority that may have been replaced.
func Superseded(err error) bool {
	return errors.Is(err, fault.Stale) || errors.Is(err, fault.Denied) ||
		errors.Is(err, fault.Unauthenticated)
}

// Short abbreviates an account ID for errors and tables.
func Short(id ident.AccountID) string { return id.String()[:10] }

// IsGone reports whether err means that an account or a mailbox does not exist, so that retrying is useless.
func IsGone(err error) bool { return fault.KindOf(err) == fault.NotFound }

// SealExpired reports whether a delivery may be encrypted to an expired day key, which the recipient could no
// longer use. It must then be encrypted again under the same message ID.
func SealExpired(delivery store.Delivery, now time.Time) bool {
	return delivery.Sealed != nil && account.Day(now) > delivery.SentAt.Day()
}
