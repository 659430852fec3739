package client

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/internal/fault"
)

// Attempt is a consumer's latest failure to handle an event that it will try again.
type Attempt struct {
	Seq    int64 // of the event
	Number int   // 1 for the first attempt
	At     time.Time
	Cause  string
}

// Limits of the attempts that a client keeps in memory.
const (
	maxAttempts     = 1000 // of one consumer
	maxAttemptCause = 500  // characters
)

// attempts holds the failures that consumers have reported, by consumer and event. The zero value is empty.
type attempts struct {
	mu  sync.Mutex
	all map[string]map[int64]Attempt
}

// NoteAttempt reports the outcome of an attempt at an event; cause is "" if it succeeded or was the last. A failure is logged, and
// listed in [ConsumerStatus.Failing] until the next report, the event's acknowledgement or Close. Errors: NotFound (no such consumer).
func (r Consumer) NoteAttempt(ctx context.Context, seq int64, number int, cause string) error {
	all, err := r.c.Consumers(ctx)
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(all, func(s ConsumerStatus) bool { return s.Name == r.name }) {
		return fault.New(fault.NotFound, "note attempt", "no consumer %q", r.name)
	}
	if cause == "" {
		r.c.attempts.remove(r.name, seq)
		return nil
	}
	if runes := []rune(cause); len(runes) > maxAttemptCause {
		cause = string(runes[:maxAttemptCause])
	}
	r.c.core.Log.Warn("event not handled", "consumer", r.name, "event", seq, "attempt", number, "error", cause)
	r.c.attempts.set(r.name, Attempt{Seq: seq, Number: number, At: r.c.Now(), Cause: cause})
	return nil
}

func (a *attempts) set(consumer string, latest Attempt) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.all == nil {
		a.all = map[string]map[int64]Attempt{}
	}
	if a.all[consumer] == nil {
		a.all[consumer] = map[int64]Attempt{}
	}
	if _, known := a.all[consumer][latest.Seq]; known || len(a.all[consumer]) < maxAttempts {
		a.all[consumer][latest.Seq] = latest
	}
}

func (a *attempts) remove(consumer string, seq int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.all[consumer], seq)
}

// after returns a consumer's failures at the events after acked, oldest event first, and forgets the others.
func (a *attempts) after(consumer string, acked int64) []Attempt {
	a.mu.Lock()
	defer a.mu.Unlock()
	maps.DeleteFunc(a.all[consumer], func(seq int64, _ Attempt) bool { return seq <= acked })
	return slices.SortedFunc(maps.Values(a.all[consumer]), func(x, y Attempt) int { return cmp.Compare(x.Seq, y.Seq) })
}
