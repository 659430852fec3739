package store

import (
	"github.com/ncruces/go-sqlite3"

	"github.com/starling-swarm/starling/internal/unixms"
)

// digestSums caches, for the digest of the shared state, the sum of the fingerprints of each hour's messages. Unlike
// those of recordSums, they cover the contents. Triggers delete a row as soon as its hour changes, so it is never a
// trace of a deleted text. An hour has a row only while it has a sum in record_sums. Salvage does not copy the table.
//
// The column oldest is the earliest date among the hour's messages.
const digestSums = `
CREATE TABLE digest_sums (hour INTEGER PRIMARY KEY, sum INTEGER NOT NULL, oldest INTEGER NOT NULL);
CREATE TRIGGER digest_sums_record AFTER UPDATE ON record_sums WHEN old.sum IS NOT NULL BEGIN
  DELETE FROM digest_sums WHERE hour = old.hour;
END;
CREATE TRIGGER digest_sums_text AFTER UPDATE OF text, body, edited ON messages BEGIN
  DELETE FROM digest_sums WHERE hour = old.placed / 3600000;
END;
`

// A Fingerprint returns a hash of a message, or 0 if it does not count. The result must depend only on the message's
// state, position and contents, and on its changes and reactions. Any change to it needs a migration that empties
// digest_sums.
type Fingerprint func(*Tx, Message) uint64

// DatedFrom reports whether a message was both written and placed at or after a time. A device that has only the
// repetition of a message places it later than its siblings do.
func (m *Message) DatedFrom(since unixms.Time) bool { return m.date() >= since }

func (m *Message) date() unixms.Time { return min(m.SentAt, m.Placed) }

// EachPlaced calls f for the messages of all conversations that are placed from one time up to another.
func (tx *Tx) EachPlaced(from, to unixms.Time, f func(Message)) {
	tx.Query("SELECT "+messageColumns+" FROM messages m WHERE "+messageInSpan, []any{from, to}, func(s *sqlite3.Stmt) bool {
		f(scanMessage(s))
		return true
	})
}

// CacheDigests computes missing sums for SumDigests from about most messages, and reports whether any sums remain.
func (tx *Tx) CacheDigests(since unixms.Time, most int, f Fingerprint) (more bool) {
	var missing []unixms.Time
	tx.Query("SELECT hour FROM record_sums LEFT JOIN digest_sums d USING (hour) WHERE hour >= ? AND d.sum IS NULL",
		[]any{since / hourMS}, func(s *sqlite3.Stmt) bool {
			missing = append(missing, timeOf(s, 0)*hourMS)
			return true
		})
	for _, start := range missing {
		if most <= 0 {
			return tx.err == nil
		}
		var sum uint64
		oldest := start + hourMS
		tx.EachPlaced(start, start+hourMS, func(m Message) {
			sum += f(tx, m)
			oldest = min(oldest, m.date())
			most--
		})
		tx.refreshSums(start, start+hourMS)
		tx.Exec("INSERT INTO digest_sums SELECT hour, ?, ? FROM record_sums WHERE hour = ?", int64(sum), oldest, start/hourMS)
	}
	return false
}

// SumDigests returns the sum of the fingerprints of the messages that are dated from a time. It reads the messages of
// the hours that CacheDigests has not covered, and of those that also have older messages.
func (tx *Tx) SumDigests(since unixms.Time, f Fingerprint) (sum uint64) {
	tx.Query("SELECT hour, d.sum, d.oldest >= ? FROM record_sums LEFT JOIN digest_sums d USING (hour) WHERE hour >= ?",
		[]any{since, since / hourMS}, func(s *sqlite3.Stmt) bool {
			if s.ColumnBool(2) {
				sum += uint64(s.ColumnInt64(1))
				return true
			}
			start := timeOf(s, 0) * hourMS
			tx.EachPlaced(start, start+hourMS, func(m Message) {
				if m.DatedFrom(since) {
					sum += f(tx, m)
				}
			})
			return true
		})
	return sum
}
