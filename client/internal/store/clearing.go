package store

import (
	"github.com/ncruces/go-sqlite3"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Clear deletes a conversation's received and unverified messages up to a mailbox sequence number, its own messages up to
// the date upTo, and its own notices and early edits up to the time when. It returns the number of messages deleted.
func (tx *Tx) Clear(conversation string, seq envelope.Seq, upTo, when unixms.Time) int64 {
	tx.clearUnverified(conversation, seq)
	tx.Exec("DELETE FROM changes WHERE kind = 1 AND conversation = ? AND at <= ? AND "+withoutMessage,
		conversation, when)
	return tx.forget("conversation = ? AND (mine = 0 AND mailbox_seq <= ? OR mine = 1 AND sent_at <= iif(notice, ?, ?))",
		conversation, seq, when, upTo)
}

// NewestShown returns the latest of the times at which a conversation's messages were stored, and of the dates of the own ones.
// It ignores those that are queued, and returns 0 if there are none.
func (tx *Tx) NewestShown(conversation string) (at unixms.Time) {
	tx.Query("SELECT coalesce(max(iif(mine, max(sent_at, stored_at), stored_at)), 0) FROM messages "+
		"WHERE conversation = ? AND (mine = 0 OR state != ?)", []any{conversation, int(StateQueued)},
		func(s *sqlite3.Stmt) bool {
			at = timeOf(s, 0)
			return false
		})
	return at
}

// NeverStored returns the own messages of a conversation that wait in the outbox for their first acknowledgement, oldest first.
func (tx *Tx) NeverStored(conversation string) (out []Message) {
	tx.Query("SELECT "+messageColumns+" FROM messages WHERE id IN (SELECT message FROM outbox WHERE acked_by IS NULL) "+
		"AND +conversation = ? AND mine = 1 AND +state = ? AND mailbox_seq = 0 AND deleted = 0 ORDER BY sent_at",
		[]any{conversation, int(StateQueued)}, func(s *sqlite3.Stmt) bool {
			out = append(out, scanMessage(s))
			return true
		})
	return out
}

// StoredLate returns the messages of a conversation that are dated up to one time, and that this device has stored after another,
// oldest first.
func (tx *Tx) StoredLate(conversation string, datedBy, storedAfter unixms.Time) (out []Message) {
	tx.Query("SELECT "+messageColumns+" FROM messages WHERE conversation = ? AND mine = 1 AND replicas > 0 AND deleted = 0 "+
		"AND notice = 0 AND sent_at <= ? AND stored_at > ? ORDER BY sent_at", []any{conversation, datedBy, storedAfter},
		func(s *sqlite3.Stmt) bool {
			out = append(out, scanMessage(s))
			return true
		})
	return out
}
