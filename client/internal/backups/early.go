package backups

import (
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/catalog"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/ident"
)

// A round comes before its time if the backup is small and this device has something new. Then a round costs little, and
// eight hours could be most of the history. It also does once a message is sent that the last round left out as queued.
const (
	leastGap = time.Minute
	// gapPerMessage makes the time between two rounds grow with the backup, up to roundEvery at 960 messages.
	gapPerMessage = 30 * time.Second
	// watchedQueued bounds state.Queued.
	watchedQueued = 16
)

// gap returns the time from a round until new messages cause the next.
func (s *state) gap() time.Duration {
	messages := min(s.Summary.Messages+s.Summary.MessagesLeft, uint32(roundEvery/gapPerMessage))
	return max(time.Duration(messages)*gapPerMessage, leastGap)
}

// sumAll returns a number that changes with the records of a small backup.
func sumAll(tx *store.Tx) uint64 {
	return tx.LastingSum(0, catalog.End) + watch(tx, catalog.Entry{Kind: catalog.Names})
}

// noteRecords remembers what the round is about to write. It also makes the round due, so that it is repeated if it is
// interrupted after a commit.
func (r *round) noteRecords() error {
	r.Next = min(r.Next, r.core.NowMS())
	return r.core.View(func(tx *store.Tx) error {
		r.Queued = tx.QueuedUntimed(watchedQueued)
		if r.gap() < roundEvery {
			r.Sum = sumAll(tx)
		}
		return tx.Err()
	})
}

// untilEarly returns 0 if an early round is due, and otherwise the time until it must be asked again.
func (b *Backups) untilEarly(tx *store.Tx, s *state) time.Duration {
	if !s.Holder || !s.Summary.On || s.Paused || b.core.Quiet(tx) { // in quiet mode no write follows a message
		return roundEvery
	}
	since := b.core.NowMS().Sub(s.Began).Abs()
	sent := func(id ident.MessageID) bool {
		m, _ := tx.MessageOf(b.core.Me, id)
		return m.State != store.StateQueued
	}
	switch gap := s.gap(); {
	case since < leastGap:
		return leastGap - since
	case slices.ContainsFunc(s.Queued, sent), since >= gap && gap < roundEvery && sumAll(tx) != s.Sum:
		return 0
	case len(s.Queued) > 0:
		return leastGap
	default:
		return gap - since%gap
	}
}
