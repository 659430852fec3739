package store

import (
	"testing"

	"github.com/starling-swarm/starling/internal/unixms"
)

func logEvents(t testing.TB, db *DB, at unixms.Time, n int) (last int64) {
	t.Helper()
	must(t, db.UpdateLazy(func(tx *Tx) error {
		for range n {
			e := Event{At: at, Kind: "message", Message: 1}
			tx.AddEvent(&e)
			last = e.Seq
		}
		return nil
	}))
	return last
}

// TestLogForgetsOldEvents: numbers go on behind a log of which nothing else is left.
func TestLogForgetsOldEvents(t *testing.T) {
	db := fresh(t)
	logEvents(t, db, 1, cutEvery-1)
	if last := logEvents(t, db, 2+eventLife, 1); last != cutEvery {
		t.Errorf("got number %d, want %d", last, cutEvery)
	}
	must(t, db.View(func(tx *Tx) error {
		if got := tx.Events(0, cutEvery); len(got) != 1 || got[0].Seq != cutEvery {
			t.Errorf("got %d events, want the one that is not too old", len(got))
		}
		return nil
	}))
}

// TestNumbersOfLostEventsAreNotGivenAgain: a reader that has acknowledged them would skip what gets them.
func TestNumbersOfLostEventsAreNotGivenAgain(t *testing.T) {
	db := fresh(t)
	last := logEvents(t, db, 1, 10)
	must(t, db.Update(func(tx *Tx) error {
		tx.SetConsumer(Consumer{Name: "bot", Seq: last, AckedAt: 1})
		tx.Exec("DELETE FROM events WHERE seq > 5")
		tx.DropOrphans()
		return nil
	}))
	if got := logEvents(t, db, 1, 1); got <= last {
		t.Errorf("got number %d, want more than %d", got, last)
	}
}

// BenchmarkLog measures what the log adds to a transaction, and how large a row is.
func BenchmarkLog(b *testing.B) {
	for name, events := range map[string]int{"without": 0, "with": 1} {
		b.Run(name, func(b *testing.B) {
			db := fresh(b)
			for b.Loop() {
				must(b, db.Update(func(tx *Tx) error {
					m := newMessage(1, "a message of usual length, as people write")
					tx.AddMessage(m)
					for range events {
						tx.AddEvent(&Event{At: 1_700_000_000_000, Kind: "message", Message: m.Seq})
					}
					return nil
				}))
			}
		})
	}
}
