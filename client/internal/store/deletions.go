package store

import (
	"github.com/ncruces/go-sqlite3"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// A device that recovers the account knows only of the deletions that the backup has, or that others repeat for it.

// byUser selects the removals that a user caused. Those of timers have the ID of their message: see RemoveForGood.
const byUser = isDeletion + " AND kind = 3 AND change <> message"

// lastingRemovals selects the removals that a history backup has.
const lastingRemovals = "FROM changes WHERE " + byUser + " ORDER BY at DESC, message, author LIMIT 20000"

// LastingRemovals returns the newest removals that a user caused.
func (tx *Tx) LastingRemovals() []Change { return tx.deletions(lastingRemovals) }

// SumLastingRemovals returns the sum of the fingerprints of LastingRemovals.
func (tx *Tx) SumLastingRemovals() uint64 {
	return tx.sumRows("SELECT 'deletion', message, author, kind, at " + lastingRemovals)
}

// DeletionsForEveryone returns the newest such deletions in a conversation. If author is not nil, they are those of its
// messages.
func (tx *Tx) DeletionsForEveryone(conversation string, author *ident.AccountID, limit int) []Change {
	which, args := isDeletion+" AND kind = 2 AND conversation = ?", []any{conversation}
	if author != nil {
		which, args = which+" AND author = ?", append(args, author[:])
	}
	return tx.deletions("FROM changes WHERE "+which+" ORDER BY at DESC LIMIT ?", append(args, limit)...)
}

func (tx *Tx) deletions(from string, args ...any) (out []Change) {
	tx.Query("SELECT message, author, kind, conversation, at, change "+from, args, func(s *sqlite3.Stmt) bool {
		out = append(out, Change{Message: ident.MessageID(s.ColumnRawBlob(0)), Author: ident.AccountID(s.ColumnRawBlob(1)),
			Kind: ChangeKind(s.ColumnInt(2)), Conversation: s.ColumnText(3),
			Stamp: Stamp{At: timeOf(s, 4), Change: ident.MessageID(s.ColumnRawBlob(5))}})
		return true
	})
	return out
}

// NoteCleared records the removal of the newest lasting messages that a clearing at a time is about to delete from a direct
// conversation. If their sender has no receipt, it may send them again, to a position after seq.
func (tx *Tx) NoteCleared(conversation string, seq envelope.Seq, at unixms.Time) {
	tx.Exec("INSERT OR IGNORE INTO changes (message, author, kind, conversation, at, change, body, noted) "+
		"SELECT id, sender, ?1, conversation, ?2, zeroblob(16), x'', ?2 FROM messages m "+
		"WHERE conversation = ?3 AND mine = 0 AND mailbox_seq <= ?4 AND notice = 0 AND "+lasting+
		" ORDER BY mailbox_seq DESC LIMIT ?5", int(ChangeRemoval), at, conversation, seq, envelope.MaxStrangers)
}
