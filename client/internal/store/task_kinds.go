package store

import (
	"github.com/ncruces/go-sqlite3"

	"github.com/starling-swarm/starling/internal/ident"
)

// GroupTaskSuffixes returns the rest of each kind of a group's tasks that begins with prefix, ordered by due time. It finds
// those that continue with an ASCII character, and reads no other task.
func (tx *Tx) GroupTaskSuffixes(id ident.GroupID, prefix string) (all []string) {
	tx.Query("SELECT kind FROM group_errands WHERE grp = ? AND kind >= ? AND kind < ? ORDER BY due, kind",
		[]any{id[:], prefix, prefix + "\x7f"}, func(s *sqlite3.Stmt) bool {
			all = append(all, s.ColumnText(0)[len(prefix):])
			return true
		})
	return all
}
