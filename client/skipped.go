package client

import (
	"context"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Aside is an event that a consumer could not process.
type Aside struct {
	Seq   int64
	At    time.Time // when it was set aside
	Cause string
	Event *Event // nil if its subject was removed
}

// SetAside records that the consumer could not process an event, for a later Replay. It does not acknowledge
// the event. Errors: NotFound (the log has no such event).
func (r Consumer) SetAside(ctx context.Context, seq int64, cause string) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	return r.c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		if !tx.SetSkipped(r.name, store.SkippedEvent{Seq: seq, At: unixms.Of(fx.Now), Cause: cause}) &&
			tx.Err() == nil {
			return fault.New(fault.NotFound, "set event aside", "no event %d", seq)
		}
		return nil
	})
}

// Aside returns the events that the consumer has set aside, oldest first.
func (r Consumer) Aside(ctx context.Context) (out []Aside, err error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	err = r.c.core.View(func(tx *store.Tx) error {
		for _, a := range tx.SkippedBy(r.name) {
			one := Aside{Seq: a.Seq, At: a.At.Time(), Cause: a.Cause}
			if rows := tx.Events(a.Seq-1, 1); len(rows) == 1 && rows[0].Seq == a.Seq {
				if f, ok := core.LoadEvent(tx, rows[0]); ok {
					e := r.c.event(tx, f)
					one.Event = &e
				}
			}
			out = append(out, one)
		}
		return nil
	})
	return out, err
}

// Replay appends an event that was set aside to the log again, with a new Seq and for this consumer only.
// Errors: NotFound (it was not set aside).
func (r Consumer) Replay(ctx context.Context, seq int64) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	err := r.c.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		if !tx.Replay(r.name, seq) && tx.Err() == nil {
			return fault.New(fault.NotFound, "replay event", "event %d was not set aside", seq)
		}
		return nil
	})
	if err == nil {
		r.c.core.Logged.Fire()
	}
	return err
}
