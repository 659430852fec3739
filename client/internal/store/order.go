package store

import (
	"strings"

	"github.com/ncruces/go-sqlite3"
)

// The columns by which a conversation is shown.
var (
	directOrder = []string{"placed", "mailbox_seq", "id"}
	// groupOrder is that of the group's mailbox, which all members share. Unsent messages come last, by their time and then their
	// ID, because devices learn of them in any order.
	groupOrder = []string{"mailbox_seq = 0", "mailbox_seq", "iif(mailbox_seq = 0, sent_at, 0)", "iif(mailbox_seq = 0, id, seq)"}
)

// Order returns the Seq of each message of a conversation, in the order of Messages.
func (tx *Tx) Order(conversation string) (seqs []int64) {
	where, order := "conversation = ?", directOrder
	if strings.HasPrefix(conversation, groupPrefix) {
		where += " AND " + inGroups
		order = groupOrder
	}
	tx.Query("SELECT seq FROM messages WHERE "+where+" ORDER BY "+strings.Join(order, ", "), []any{conversation},
		func(s *sqlite3.Stmt) bool {
			seqs = append(seqs, s.ColumnInt64(0))
			return true
		})
	return seqs
}
