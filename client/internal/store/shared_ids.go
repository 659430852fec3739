package store

import (
	"github.com/ncruces/go-sqlite3"

	"github.com/starling-swarm/starling/internal/ident"
)

// Authors choose the IDs of their messages, so several authors can use the same one. Where only an ID is given,
// it stands for the message that came first.

// IDReused reports whether a message with the ID of m came before it.
func (tx *Tx) IDReused(m *Message) (reused bool) {
	tx.Query("SELECT 1 FROM messages WHERE id = ? AND sender <> ? AND +seq < ?", []any{m.ID[:], m.Sender[:], m.Seq},
		func(*sqlite3.Stmt) bool {
			reused = true
			return false
		})
	return reused
}

// MarkHandedOut marks one received message as given to the user.
func (tx *Tx) MarkHandedOut(sender ident.AccountID, id ident.MessageID) {
	tx.Exec("UPDATE messages SET handed_out = 1 WHERE id = ? AND sender = ? AND mine = 0", id[:], sender[:])
}
