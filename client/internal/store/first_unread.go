package store

import (
	"github.com/ncruces/go-sqlite3"

	"github.com/starling-swarm/starling/internal/envelope"
)

// FirstUnread returns the Seq of the first message, in display order, that follows a mailbox position, or 0.
func (tx *Tx) FirstUnread(conversation string, after envelope.Seq) (seq int64) {
	tx.Query("SELECT seq FROM messages WHERE conversation = ? AND mine = 0 AND unverified = 0 AND notice = 0 "+
		"AND folded = 0 AND mailbox_seq > ? ORDER BY placed, seq LIMIT 1", []any{conversation, after}, func(s *sqlite3.Stmt) bool {
		seq = s.ColumnInt64(0)
		return false
	})
	return seq
}
