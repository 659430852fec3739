package store

import (
	"crypto/sha256"
	"encoding/binary"
	"math"
	"slices"

	"github.com/ncruces/go-sqlite3"

	"github.com/starling-swarm/starling/internal/unixms"
)

// Devices compare their conversations by sums of fingerprints: see docs/internals/formats/devices.md, section 7.8. A
// message counts at its Placed, together with its edit, pin, played mark and reactions. A deletion counts at its own time,
// because its message may be gone.

// hourMS is the length of the spans whose sums are cached.
const hourMS = 3600 * 1000

// recordSums caches the sum of each hour that has had records. Triggers set it to NULL when one of them changes, so
// that a comparison reads only those hours. Salvage does not copy it.
const recordSums = `
CREATE TABLE record_sums (hour INTEGER PRIMARY KEY, sum INTEGER);
CREATE INDEX changes_deletions ON changes (at) WHERE ` + isDeletion + `;
INSERT INTO record_sums (hour) SELECT placed / 3600000 FROM messages
  UNION SELECT at / 3600000 FROM changes WHERE ` + isDeletion + `;
CREATE TRIGGER record_sums_message_insert AFTER INSERT ON messages BEGIN
  INSERT INTO record_sums (hour) VALUES (new.placed / 3600000)` + staleOnConflict + `END;
CREATE TRIGGER record_sums_message_update AFTER UPDATE OF sent_at, stored_at, mailbox_seq, state, deleted ON messages
  BEGIN INSERT INTO record_sums (hour) VALUES (old.placed / 3600000), (new.placed / 3600000)` + staleOnConflict + `END;
CREATE TRIGGER record_sums_message_delete AFTER DELETE ON messages BEGIN
  INSERT INTO record_sums (hour) VALUES (old.placed / 3600000)` + staleOnConflict + `END;
CREATE TRIGGER record_sums_change_insert AFTER INSERT ON changes BEGIN` + staleMessage + staleDeletion + `END;
CREATE TRIGGER record_sums_change_update AFTER UPDATE ON changes BEGIN` + staleMessage + staleDeletion + `
  UPDATE record_sums SET sum = NULL WHERE hour = old.at / 3600000;
END;
CREATE TRIGGER record_sums_change_delete AFTER DELETE ON changes WHEN old.kind IN (2, 3) BEGIN
  UPDATE record_sums SET sum = NULL WHERE hour = old.at / 3600000;
END;
CREATE TRIGGER record_sums_reaction_insert AFTER INSERT ON reactions BEGIN` + staleMessage + `END;
CREATE TRIGGER record_sums_reaction_update AFTER UPDATE ON reactions BEGIN` + staleMessage + `END;
`

const (
	// isDeletion selects ChangeDelete and ChangeRemoval.
	isDeletion = "kind IN (2, 3)"

	staleOnConflict = " ON CONFLICT DO UPDATE SET sum = NULL WHERE sum IS NOT NULL;\n"
	staleMessage    = `
  UPDATE record_sums SET sum = NULL
    WHERE hour = (SELECT placed / 3600000 FROM messages WHERE id = new.message AND sender = new.author);
`
	staleDeletion = "  INSERT INTO record_sums (hour) SELECT new.at / 3600000 WHERE new." + isDeletion + staleOnConflict
)

// Conditions for the records of the span from ?1 to ?2. m is a message, and x one of its changes or reactions.
const (
	messageInSpan  = "m.placed >= ?1 AND m.placed < ?2"
	deletionInSpan = isDeletion + " AND at >= ?1 AND at < ?2"
	ofShownMessage = " x ON x.message = m.id AND x.author = m.sender AND x.conversation = m.conversation " +
		"WHERE m.deleted = 0 AND " + messageInSpan
)

// fingerprintedMessages selects the fields that all devices must agree on, of messages and the records that count with them.
var fingerprintedMessages = []string{
	"SELECT 'message', id, sender, placed, mailbox_seq, state, deleted FROM messages m WHERE " + messageInSpan,
	"SELECT 'change', x.message, x.author, x.kind, x.at, x.change FROM messages m CROSS JOIN changes" +
		ofShownMessage + " AND x.kind IN (0, 1, 4)",
	"SELECT 'reaction', x.message, x.author, x.sender, x.emoji, x.at, x.change FROM messages m CROSS JOIN reactions" +
		ofShownMessage,
}

// fingerprinted does so for all kinds of records.
var fingerprinted = append(slices.Clip(fingerprintedMessages),
	"SELECT 'deletion', message, author, kind, at FROM changes WHERE "+deletionInSpan)

// sumRows returns the sum of the fingerprints of a query's rows.
func (tx *Tx) sumRows(sql string, args ...any) (sum uint64) {
	var row []byte
	tx.Query(sql, args, func(s *sqlite3.Stmt) bool {
		row = row[:0]
		for i := range s.ColumnCount() {
			if s.ColumnType(i) == sqlite3.INTEGER {
				row = binary.BigEndian.AppendUint64(row, uint64(s.ColumnInt64(i)))
				continue
			}
			b := s.ColumnRawBlob(i)
			row = binary.BigEndian.AppendUint32(row, uint32(len(b)))
			row = append(row, b...)
		}
		hash := sha256.Sum256(row)
		sum += binary.BigEndian.Uint64(hash[:])
		return true
	})
	return sum
}

// readSum computes the sum of a span from its records.
func (tx *Tx) readSum(from, to unixms.Time) (sum uint64) {
	if from >= to {
		return 0
	}
	for _, sql := range fingerprinted {
		sum += tx.sumRows(sql, from, to)
	}
	return sum
}

// RefreshSums recomputes the sums of the hours since from that have changed, and returns their number.
func (tx *Tx) RefreshSums(from unixms.Time) int { return tx.refreshSums(from, math.MaxInt64) }

func (tx *Tx) refreshSums(from, to unixms.Time) int {
	var stale []unixms.Time
	tx.Query("SELECT hour FROM record_sums WHERE hour >= ? AND hour < ? AND sum IS NULL", []any{from / hourMS, to / hourMS},
		func(s *sqlite3.Stmt) bool {
			stale = append(stale, timeOf(s, 0))
			return true
		})
	for _, hour := range stale {
		if sum := tx.readSum(hour*hourMS, (hour+1)*hourMS); sum != 0 {
			tx.Exec("UPDATE record_sums SET sum = ? WHERE hour = ?", int64(sum), hour)
		} else {
			tx.Exec("DELETE FROM record_sums WHERE hour = ?", hour)
		}
	}
	return len(stale)
}

// Sum returns the sum of the fingerprints of the records in a span. Call RefreshSums first. It reads records only
// for the parts of the span that are not whole hours.
func (tx *Tx) Sum(from, to unixms.Time) (sum uint64) {
	first, end := (from+hourMS-1)/hourMS, to/hourMS
	if first >= end {
		return tx.readSum(from, to)
	}
	tx.Query("SELECT sum FROM record_sums WHERE hour >= ? AND hour < ?", []any{first, end},
		func(s *sqlite3.Stmt) bool {
			sum += uint64(s.ColumnInt64(0))
			return true
		})
	return sum + tx.readSum(from, first*hourMS) + tx.readSum(end*hourMS, to)
}

// SumExtras returns the sum of the fingerprints of other accounts' names and offers, and of the drafts since floor.
func (tx *Tx) SumExtras(floor unixms.Time) uint64 {
	return tx.SumNames() +
		tx.sumRows("SELECT 'offer', sender, name FROM name_offers") +
		tx.sumRows("SELECT 'draft', conversation, changed_at FROM drafts WHERE text <> '' AND changed_at >= ?", floor)
}

// PlanSpan returns the records of a span: first the deletions, then each message with its changes.
func (tx *Tx) PlanSpan(from, to unixms.Time) (refs []Ref) {
	refs = tx.planDeletions("changes WHERE "+deletionInSpan, from, to)
	tx.Query("SELECT seq, id, sender, length(body), "+
		"(SELECT total(length(body) + 200) FROM changes WHERE message = m.id AND author = m.sender) + "+
		"(SELECT count(*) * 260 FROM reactions WHERE message = m.id AND author = m.sender) "+
		"FROM messages m WHERE "+messageInSpan+" ORDER BY placed, mailbox_seq, seq", []any{from, to},
		func(s *sqlite3.Stmt) bool {
			r := Ref{Kind: RefMessage, Seq: s.ColumnInt64(0), Size: s.ColumnInt(3) + 200}
			copy(r.ID[:], s.ColumnRawBlob(1))
			copy(r.Account[:], s.ColumnRawBlob(2))
			if size := s.ColumnInt(4); size > 0 { // first, so that a deleted message is never shown
				refs = append(refs, Ref{Kind: RefChanges, ID: r.ID, Account: r.Account, Size: size})
			}
			refs = append(refs, r)
			return true
		})
	return refs
}

// PlanExtras returns the records and offers of other accounts, and the drafts since floor.
func (tx *Tx) PlanExtras(floor unixms.Time) []Ref {
	return slices.Concat(tx.planPeers(), tx.planDrafts(floor), tx.planOffers())
}
