package store

import (
	"encoding/json"
	"slices"

	"github.com/ncruces/go-sqlite3"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Deleting a row is not enough to erase its content. SQLite zeroes the space that it frees (open.go), pages lose
// the stale copies that rebalancing leaves in them (pages.go), and the write-ahead log is emptied soon after
// every write (checkpoint.go). Triggers delete a text from the index (text_index.go). This file covers the other rows
// that repeat a message's content.

// firstErasing is the first schema whose files hold nothing but live rows.
const firstErasing = 25

// schema25 adds the tombstones of messages and the expiry of edits, and removes the edits, reactions and quoted
// excerpts that outlived their messages. The text index is rebuilt in the background.
const schema25 = `
CREATE TABLE gone (
  message BLOB NOT NULL, author BLOB NOT NULL, at INTEGER NOT NULL, PRIMARY KEY (message, author)
) WITHOUT ROWID;
CREATE TABLE early_edits (
  message BLOB NOT NULL, author BLOB NOT NULL, expires_at INTEGER NOT NULL, PRIMARY KEY (message, author)
) WITHOUT ROWID;
INSERT INTO messages_text (messages_text) VALUES ('delete-all');
INSERT INTO messages_text (messages_text, rank) VALUES ('secure-delete', 1);
UPDATE messages_text_upto SET seq = 0;
DELETE FROM changes WHERE kind = 1 AND NOT EXISTS
  (SELECT 1 FROM messages WHERE id = message AND sender = author AND deleted = 0);
DELETE FROM reactions WHERE EXISTS
  (SELECT 1 FROM messages WHERE id = message AND sender = author AND deleted = 1);
INSERT INTO meta SELECT 'unpurged', x'0000000000000001' WHERE EXISTS (SELECT 1 FROM meta);
UPDATE messages SET edited = 0 WHERE deleted = 1 AND edited = 1;
UPDATE messages SET body = without_excerpt(body) WHERE reply_to IS NOT NULL AND deleted = 0;
UPDATE changes SET body = without_excerpt(body) WHERE kind = 1;
`

// registerErasure registers the function that schema25 needs.
func registerErasure(c *sqlite3.Conn) error {
	return c.CreateFunction("without_excerpt", 1, sqlite3.DETERMINISTIC,
		func(ctx sqlite3.Context, args ...sqlite3.Value) {
			ctx.ResultBlob(content.WithoutExcerpt(args[0].Blob([]byte{})))
		})
}

// Erased returns a channel that is closed after the next transaction that deletes messages.
func (db *DB) Erased() <-chan struct{} { return db.erased.Watch() }

// NoteGone records that a message was removed, or was already cleared or expired when it arrived. It deletes
// the message's reactions and its changes other than deletions. Later edits and reactions are ignored.
func (tx *Tx) NoteGone(m *Message) {
	tx.erased = true
	tx.Exec("INSERT OR IGNORE INTO gone (message, author, at) VALUES (?,?,?)", m.ID[:], m.Sender[:],
		max(m.ReceivedAt, m.SentAt))
	tx.Exec("DELETE FROM changes WHERE message = ? AND author = ? AND NOT "+isDeletion, m.ID[:], m.Sender[:])
	tx.Exec("DELETE FROM reactions WHERE message = ? AND author = ?", m.ID[:], m.Sender[:])
}

// forgetBatch is the number of messages that forget deletes with one statement. SQLite keeps a copy of each page that a
// statement changes in memory.
const forgetBatch = 10_000

// forget deletes the selected messages with their reactions and their changes other than deletions, and returns their number.
func (tx *Tx) forget(which string, args ...any) int64 {
	var seqs []int64
	tx.Query("SELECT seq FROM messages WHERE "+which, args, func(s *sqlite3.Stmt) bool {
		seqs = append(seqs, s.ColumnInt64(0))
		return true
	})
	slices.Sort(seqs)
	if len(seqs)*pageSize > usualCache<<10 { // each can change a page of its own
		tx.Bulk()
	}
	const (
		those   = " FROM messages WHERE seq IN (SELECT value FROM json_each(?))"
		ofThose = "(message, author) IN (SELECT id, sender" + those + ")"
	)
	for batch := range slices.Chunk(seqs, forgetBatch) {
		list, _ := json.Marshal(batch) // numbers
		tx.erased = true
		tx.Exec("INSERT OR REPLACE INTO gone (message, author, at) SELECT id, sender, max(received_at, sent_at)"+those, string(list))
		tx.Exec("DELETE FROM reactions WHERE "+ofThose, string(list))
		tx.Exec("DELETE FROM changes WHERE NOT "+isDeletion+" AND "+ofThose, string(list))
		tx.Exec("DELETE"+those, string(list))
	}
	return int64(len(seqs))
}

// dropContent deletes the edit and the reactions of a message.
func (tx *Tx) dropContent(message ident.MessageID, author ident.AccountID, conversation string) {
	const which = "message = ? AND author = ? AND conversation = ?"
	tx.Exec("DELETE FROM changes WHERE kind = 1 AND "+which, message[:], author[:], conversation)
	tx.Exec("DELETE FROM reactions WHERE "+which, message[:], author[:], conversation)
}

// GoneArrivedBy reports whether NoteGone has recorded m as a message that had arrived by a time.
func (tx *Tx) GoneArrivedBy(m *Message, at unixms.Time) (found bool) {
	tx.Query("SELECT 1 FROM gone WHERE message = ? AND author = ? AND at <= ?", []any{m.ID[:], m.Sender[:], at},
		func(*sqlite3.Stmt) bool {
			found = true
			return false
		})
	return found
}

// IsGone reports whether a message was deleted, removed, cleared or has expired.
func (tx *Tx) IsGone(message ident.MessageID, author ident.AccountID, conversation string) (gone bool) {
	tx.Query("SELECT 1 FROM changes WHERE message = ?1 AND author = ?2 AND conversation = ?3 AND "+isDeletion+
		" UNION ALL SELECT 1 FROM gone WHERE message = ?1 AND author = ?2 "+
		"AND NOT EXISTS (SELECT 1 FROM messages WHERE id = ?1 AND sender = ?2)",
		[]any{message[:], author[:], conversation}, func(*sqlite3.Stmt) bool {
			gone = true
			return false
		})
	return gone
}

// ExpireEarlyEdit makes DropEarlyEdits delete the edit of a message at a time, unless the message has arrived.
func (tx *Tx) ExpireEarlyEdit(message ident.MessageID, author ident.AccountID, at unixms.Time) {
	tx.Exec("INSERT OR REPLACE INTO early_edits (message, author, expires_at) VALUES (?,?,?)", message[:],
		author[:], at)
}

// withoutMessage selects the changes whose messages this device does not have.
const withoutMessage = "NOT EXISTS (SELECT 1 FROM messages WHERE id = message AND sender = author)"

// DropEarlyEdits deletes the edits that have expired without their messages.
func (tx *Tx) DropEarlyEdits(now unixms.Time) {
	tx.Exec("DELETE FROM changes WHERE kind = 1 AND (message, author) IN "+
		"(SELECT message, author FROM early_edits WHERE expires_at <= ?) AND "+withoutMessage, now)
	tx.Exec("DELETE FROM early_edits WHERE expires_at <= ?", now)
}

// EachDelivery calls f for every row of the outbox, including held and acknowledged ones. f must not change it.
func (tx *Tx) EachDelivery(f func(Delivery)) {
	tx.Query("SELECT "+deliveryColumns+" FROM outbox ORDER BY leg", nil, func(s *sqlite3.Stmt) bool {
		f(scanDelivery(s))
		return true
	})
}
