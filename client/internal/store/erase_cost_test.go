package store

import (
	"fmt"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// erasure is a way of deleting messages, and the bytes that it may write among up to 100,000 others.
type erasure struct {
	name      string
	messages  int
	scattered bool // evenly over the profile; otherwise they are consecutive
	limit     int64
}

var erasures = []erasure{
	{"one message", 1, true, 250e3},
	{"a chat of 120", 120, false, 3e6},
	{"a scattered chat of 120", 120, true, 15e6},
}

// prepare moves some messages of a filled store into a new conversation, and returns its ID.
func (e erasure) prepare(t testing.TB, db *DB, round int) string {
	conversation := fmt.Sprint("05", e.name, round)
	must(t, db.Update(func(tx *Tx) error {
		total := int64(tx.CountMessages())
		step, last := int64(1), tx.LastSeq()-total/2
		if e.scattered && e.messages > 1 {
			step, last = total/int64(e.messages), tx.LastSeq()
		}
		for i := range int64(e.messages) {
			tx.Exec("UPDATE messages SET conversation = ? WHERE seq = (SELECT max(seq) FROM messages "+
				"WHERE seq <= ? AND conversation <> ?1)", conversation, last-i*step)
		}
		return tx.Err()
	}))
	db.emptyLog()
	return conversation
}

// run clears the conversation, indexes again and empties the log. It returns the bytes written.
func (e erasure) run(t testing.TB, db *DB, conversation string) int64 {
	before := written.Load()
	must(t, db.Update(func(tx *Tx) error {
		if n := tx.Clear(conversation, 1, 1, 1); n != int64(e.messages) {
			t.Fatalf("%s: deleted %d messages, want %d", e.name, n, e.messages)
		}
		return tx.Err()
	}))
	indexAll(t, db)
	db.emptyLog()
	return written.Load() - before
}

func TestErasureWritesLittleInALargeProfile(t *testing.T) {
	testenv.Extended(t)
	for _, thousands := range []int{8, 100} {
		t.Run(fmt.Sprint(thousands, "k"), func(t *testing.T) {
			if thousands > 8 {
				testenv.Long(t)
			}
			db := fresh(t)
			fillThousands(t, db, thousands)
			indexAll(t, db)
			for _, e := range erasures {
				if got := e.run(t, db, e.prepare(t, db, 0)); got > e.limit {
					t.Errorf("%s: wrote %d bytes, want at most %d", e.name, got, e.limit)
				}
			}
		})
	}
}

// BenchmarkErase deletes messages among 100,000, until no file has them and the index is complete again.
func BenchmarkErase(b *testing.B) {
	db := fresh(b)
	fill(b, db)
	indexAll(b, db)
	round := 0
	for _, e := range append(erasures, erasure{name: "a scattered chat of 5000", messages: 5000, scattered: true}) {
		b.Run(e.name, func(b *testing.B) {
			var bytes int64
			var took time.Duration
			for b.Loop() {
				round++
				conversation := e.prepare(b, db, round)
				start := time.Now()
				bytes += e.run(b, db, conversation)
				took += time.Since(start)
			}
			b.ReportMetric(float64(took.Nanoseconds())/float64(b.N), "ns/op")
			b.ReportMetric(float64(bytes)/1e6/float64(b.N), "MB-written/op")
		})
	}
}
