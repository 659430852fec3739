package client

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/text/plain"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Consumer is a named reader of the event log, for programs that must not miss events. Unacknowledged events
// are delivered again after a crash, in the same order and with the same Event.Seq.
//
// The log omits transient events (typing, progress, connection state), which only Client.Events delivers. It
// keeps events for 30 days, up to a million (about 100 MB). Events refer to messages and do not copy them: a
// message is returned in its current state, and its events are skipped once it is removed.
type Consumer struct {
	c    *Client
	name string
}

// Consumer returns the reader with a name of 1 to 64 bytes. The first Read or Seek creates it.
func (c *Client) Consumer(name string) Consumer { return Consumer{c, name} }

// ConsumerStatus is the position of a consumer in the log.
type ConsumerStatus struct {
	Name    string
	Seq     int64     // the last event that it acknowledged
	Behind  int64     // events after Seq
	AckedAt time.Time // time of its last acknowledgement, or of its creation
	Failing []Attempt // the events that it is retrying: see Consumer.NoteAttempt
}

// Page selects events of the log.
type Page struct {
	After int64         // only events with a larger Seq, for reading ahead of acknowledgements
	Max   int           // maximum number of events; 0 means the limit of 1,000
	Wait  time.Duration // how long to wait if there is no event
}

const maxPage = 1000

// Read returns the events after the last acknowledged one, oldest first, or none if the wait times out. A new
// consumer starts at the end of the log; see Seek. An EventGap stands for events that were dropped unread.
//
// Errors: Invalid (the name).
func (r Consumer) Read(ctx context.Context, p Page) (events []Event, err error) {
	if err := r.check(); err != nil {
		return nil, err
	}
	if p.Max <= 0 || p.Max > maxPage {
		p.Max = maxPage
	}
	timeout := time.NewTimer(p.Wait)
	defer timeout.Stop()
	for {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		grown := r.c.core.Logged.Watch()
		// Sync events to disk before returning them, so that a power loss cannot reuse their numbers.
		err := r.c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
			at, ok := tx.Consumer(r.name)
			if !ok {
				at = store.Consumer{Name: r.name, Seq: tx.EventsEnd(), AckedAt: unixms.Of(fx.Now)}
				tx.SetConsumer(at)
			}
			events = r.logged(tx, max(at.Seq, p.After), p.Max)
			return nil
		})
		if err != nil || len(events) > 0 || p.Wait <= 0 {
			return events, err
		}
		select {
		case <-grown:
		case <-timeout.C:
			return nil, nil
		case <-ctx.Done():
		}
	}
}

// logged returns up to most events from the log.
func (r Consumer) logged(tx *store.Tx, after int64, most int) (out []Event) {
	acked := r.ackedAhead().Get(tx)
	for len(out) == 0 {
		rows := tx.Events(after, most)
		if len(rows) == 0 {
			return nil
		}
		for _, row := range rows {
			if row.Seq > after+1 || row.Kind == store.EventGap {
				last := row.Seq - 1
				if row.Kind == store.EventGap {
					last = row.Seq
				}
				out = append(out, Event{Seq: last, Kind: EventGap, At: row.At.Time(),
					Text: fmt.Sprintf("events %d to %d are not in the log any more", after+1, last)})
			}
			after = row.Seq
			if row.Kind == store.EventGap || row.Reader != "" && row.Reader != r.name {
				continue
			}
			if _, done := slices.BinarySearch(acked, row.Seq); done {
				continue
			}
			if f, ok := core.LoadEvent(tx, row); ok {
				out = append(out, r.c.event(tx, f))
			}
		}
	}
	return out
}

// Ack acknowledges all events up to seq. A number below the last acknowledged one has no effect.
//
// Errors: Invalid (the name, or seq is beyond the log), NotFound (no such consumer).
func (r Consumer) Ack(ctx context.Context, seq int64) error {
	return r.move(ctx, "acknowledge event", seq, func(tx *store.Tx, now unixms.Time) error {
		at, ok := tx.Consumer(r.name)
		switch {
		case !ok:
			return fault.New(fault.NotFound, "acknowledge event", "no consumer %q", r.name)
		case seq > at.Seq:
			tx.SetConsumer(store.Consumer{Name: r.name, Seq: seq, AckedAt: now})
			r.forgetAckedAhead(tx, seq)
		}
		return nil
	})
}

// Seek positions the consumer after seq, creating it if necessary; 0 is the start of the log. Errors: Invalid
// (the name, or seq is beyond the log).
func (r Consumer) Seek(ctx context.Context, seq int64) error {
	return r.move(ctx, "seek event", seq, func(tx *store.Tx, now unixms.Time) error {
		if first := tx.Events(0, 1); len(first) > 0 {
			seq = max(seq, first[0].Seq-1) // report no gap for events dropped before the seek
		}
		r.ackedAhead().Drop(tx)
		tx.SetConsumer(store.Consumer{Name: r.name, Seq: seq, AckedAt: now})
		return nil
	})
}

func (r Consumer) move(ctx context.Context, op string, seq int64,
	set func(*store.Tx, unixms.Time) error) error {
	if err := r.check(); err != nil {
		return err
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	return r.c.core.UpdateLazy(func(tx *store.Tx, fx *core.Effects) error {
		if end := tx.EventsEnd(); seq < 0 || seq > end {
			return fault.New(fault.Invalid, op, "%d, want 0 to %d", seq, end)
		}
		return set(tx, unixms.Of(fx.Now))
	})
}

// Forget removes the consumer. Errors: NotFound.
func (r Consumer) Forget(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	return r.c.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		r.ackedAhead().Drop(tx)
		if !tx.DropConsumer(r.name) && tx.Err() == nil {
			return fault.New(fault.NotFound, "forget consumer", "no consumer %q", r.name)
		}
		return nil
	})
}

func (r Consumer) check() error {
	if len(r.name) > 64 || plain.Blank(r.name) || plain.Line(r.name) != r.name {
		return fault.New(fault.Invalid, "read events", "consumer %q: want 1 to 64 visible characters", r.name)
	}
	return nil
}

// Consumers returns the named readers of the log, by name.
func (c *Client) Consumers(ctx context.Context) (out []ConsumerStatus, err error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	err = c.core.View(func(tx *store.Tx) error {
		end := tx.EventsEnd()
		for _, r := range tx.Consumers() {
			out = append(out, ConsumerStatus{Name: r.Name, Seq: r.Seq, Behind: end - r.Seq,
				AckedAt: r.AckedAt.Time(), Failing: c.attempts.after(r.Name, r.Seq)})
		}
		return nil
	})
	return out, err
}
