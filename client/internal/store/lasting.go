package store

import (
	"github.com/ncruces/go-sqlite3"

	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// A history backup has the lasting messages: those without a timer. It divides them into spans by their Placed. A queued
// message is not among them, because a device that recovers it could not tell whether it was sent.

// lasting is the condition for a message m.
const lasting = untimed + " AND m.state <> 1"

const untimed = "m.expires_at = 0 AND m.expire_after = 0"

// QueuedUntimed returns the IDs of the newest messages that will be lasting once they are no longer queued.
func (tx *Tx) QueuedUntimed(limit int) (ids []ident.MessageID) {
	tx.Query("SELECT id FROM messages m INDEXED BY messages_unsent WHERE "+isUnsent+" AND state = ? AND "+untimed+
		" ORDER BY seq DESC LIMIT ?",
		[]any{int(StateQueued), limit}, func(s *sqlite3.Stmt) bool {
			ids = append(ids, ident.MessageID(s.ColumnRawBlob(0)))
			return true
		})
	return ids
}

// Watch returns a number that changes whenever a record of the span does, and sometimes for other records of the same
// hours. Unlike LastingSum it reads only the hours that have changed since the last call.
func (tx *Tx) Watch(from, to unixms.Time) uint64 {
	from, to = from/hourMS*hourMS, (to+hourMS-1)/hourMS*hourMS
	tx.refreshSums(from, to)
	return tx.Sum(from, to)
}

// LastingSum returns the sum of the fingerprints of a span's lasting messages, with their changes and reactions.
func (tx *Tx) LastingSum(from, to unixms.Time) (sum uint64) {
	for _, sql := range fingerprintedMessages {
		sum += tx.sumRows(sql+" AND "+lasting, from, to)
	}
	return sum
}

// EachLasting calls f with the time and the body's size of each lasting message of a span, oldest first.
func (tx *Tx) EachLasting(from, to unixms.Time, f func(placed unixms.Time, size int)) {
	tx.Query("SELECT placed, length(body) FROM messages m WHERE "+messageInSpan+" AND "+lasting+" ORDER BY placed",
		[]any{from, to}, func(s *sqlite3.Stmt) bool {
			f(timeOf(s, 0), s.ColumnInt(1))
			return true
		})
}

// LastingMessages returns the lasting messages of a span, newest first.
func (tx *Tx) LastingMessages(from, to unixms.Time) (out []Message) {
	tx.Query("SELECT "+messageColumns+" FROM messages m WHERE "+messageInSpan+" AND "+lasting+
		" ORDER BY placed DESC, mailbox_seq DESC, id DESC", []any{from, to}, func(s *sqlite3.Stmt) bool {
		out = append(out, scanMessage(s))
		return true
	})
	return out
}

// LastingFiles returns the files of the lasting messages, newest first, including those that the user has freed.
func (tx *Tx) LastingFiles() []MessageFile {
	return tx.messageFiles("f WHERE EXISTS (SELECT 1 FROM messages m WHERE m.seq = f.seq AND " + lasting + ") " +
		"ORDER BY stored_at DESC, reference")
}

// SumNames returns the sum of the fingerprints of other accounts' names.
func (tx *Tx) SumNames() uint64 {
	return tx.sumRows("SELECT 'name', account, name_at FROM peers WHERE name_at > 0") +
		tx.sumRows("SELECT 'group name', account, grp FROM group_names")
}
