package client

import (
	"context"
	"encoding/hex"
	"slices"

	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/unixms"
)

// maxAckedAhead limits the events that one consumer has acknowledged beyond its position.
const maxAckedAhead = 5000

// AckOnly acknowledges one event while earlier ones are still open, so that Read does not return it again.
//
// Errors: those of Ack; Limited (5,000 such events wait for an Ack).
func (r Consumer) AckOnly(ctx context.Context, seq int64) error {
	const op = "acknowledge event"
	return r.move(ctx, op, seq, func(tx *store.Tx, _ unixms.Time) error {
		at, ok := tx.Consumer(r.name)
		if !ok {
			return fault.New(fault.NotFound, op, "no consumer %q", r.name)
		}
		ahead := r.ackedAhead().Get(tx)
		i, known := slices.BinarySearch(ahead, seq)
		if known || seq <= at.Seq {
			return nil
		}
		if len(ahead) >= maxAckedAhead {
			return fault.New(fault.Limited, op, "%d later events are acknowledged, but event %d is not", len(ahead), at.Seq+1)
		}
		r.ackedAhead().Set(tx, slices.Insert(ahead, i, seq))
		return nil
	})
}

// ackedAhead returns the key of the sorted events that AckOnly has recorded.
func (r Consumer) ackedAhead() store.JSONKey[[]int64] {
	return metaAckedAhead.For(hex.EncodeToString([]byte(r.name)))
}

// forgetAckedAhead drops the records of AckOnly up to an event.
func (r Consumer) forgetAckedAhead(tx *store.Tx, upTo int64) {
	ahead := r.ackedAhead().Get(tx)
	if len(ahead) == 0 {
		return
	}
	ahead = slices.DeleteFunc(ahead, func(seq int64) bool { return seq <= upTo })
	if len(ahead) == 0 {
		r.ackedAhead().Drop(tx)
		return
	}
	r.ackedAhead().Set(tx, ahead)
}
