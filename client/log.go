package client

import (
	"context"
	"fmt"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/plain"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Consumer is a named reader of the log of events, for programs that must miss nothing: what it has not
// acknowledged is there after any crash, in the same order and with the same Event.Seq.
//
// The log has every event that tells of more than a moment: typing, progress and the connection are told by
// Client.Events alone. It keeps them for 30 days, and at most a million, about 100 MB. It names messages and
// does not repeat them: a message is read as it is now, and not at all once it is gone from the profile.
type Consumer struct {
	c    *Client
	name string
}

// Consumer returns the reader called name, of 1 to 64 bytes. It asks nobody: the first Read or Seek makes it.
func (c *Client) Consumer(name string) Consumer { return Consumer{c, name} }

// ConsumerStatus is how far a consumer has come.
type ConsumerStatus struct {
	Name    string
	Seq     int64     // the last event that it acknowledged
	Behind  int64     // events since
	AckedAt time.Time // when it acknowledged one, or was made
}

// Page selects events of the log.
type Page struct {
	After int64         // only events with a larger Seq, for who reads ahead of what it acknowledges
	Max   int           // of events; 0 and more than 1,000: 1,000
	Wait  time.Duration // for an event if there is none yet; 0: not at all
}

const maxPage = 1000

// Read returns events behind the last one that was acknowledged, oldest first; none if none came in time. A
// consumer that is new begins with what happens from now on: see Seek. An EventGap stands for events that
// were cut before it came to them.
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
		// What is given out is on disk first, so that a power cut does not give its number to another event.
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

// logged returns up to most events of the log.
func (r Consumer) logged(tx *store.Tx, after int64, most int) (out []Event) {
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
			if f, ok := core.LoadEvent(tx, row); ok {
				out = append(out, r.c.event(tx, f))
			}
		}
	}
	return out
}

// Ack says that everything up to the event with number seq has been dealt with. Numbers before the last one
// that was acknowledged change nothing.
//
// Errors: Invalid (the name; there is no such event yet), NotFound (there is no such consumer).
func (r Consumer) Ack(ctx context.Context, seq int64) error {
	return r.move(ctx, "acknowledge event", seq, func(tx *store.Tx, now unixms.Time) error {
		at, ok := tx.Consumer(r.name)
		switch {
		case !ok:
			return fault.New(fault.NotFound, "acknowledge event", "no consumer %q", r.name)
		case seq > at.Seq:
			tx.SetConsumer(store.Consumer{Name: r.name, Seq: seq, AckedAt: now})
		}
		return nil
	})
}

// Seek makes the event behind seq the next one, forth or back: 0 is the oldest that the log has. It makes the
// consumer if there is none. Errors: Invalid (the name; there is no such event yet).
func (r Consumer) Seek(ctx context.Context, seq int64) error {
	return r.move(ctx, "seek event", seq, func(tx *store.Tx, now unixms.Time) error {
		if first := tx.Events(0, 1); len(first) > 0 {
			seq = max(seq, first[0].Seq-1) // nothing is missed by who asks for what there is
		}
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
				AckedAt: r.AckedAt.Time()})
		}
		return nil
	})
	return out, err
}
