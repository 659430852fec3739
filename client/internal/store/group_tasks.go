package store

import (
	"github.com/ncruces/go-sqlite3"

	"github.com/starling-swarm/starling/internal/ident"
)

// TasksOfGroup returns a group's tasks whose kinds begin with prefix, ordered by due time. Kinds are ASCII.
func (tx *Tx) TasksOfGroup(id ident.GroupID, prefix string) (out []GroupTask) {
	tx.Query("SELECT kind, due, note FROM group_errands WHERE grp = ? AND kind >= ? AND kind < ? ORDER BY due, kind",
		[]any{id[:], prefix, prefix + "\x7f"}, func(s *sqlite3.Stmt) bool {
			out = append(out, GroupTask{id, s.ColumnText(0), timeOf(s, 1), s.ColumnBlob(2, nil)})
			return true
		})
	return out
}
