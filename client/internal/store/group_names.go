package store

import (
	"github.com/ncruces/go-sqlite3"

	"github.com/starling-swarm/starling/internal/ident"
)

// addGroupNames is a part of schema36.
const addGroupNames = `
CREATE TABLE group_names (
  account BLOB NOT NULL, grp BLOB NOT NULL, name TEXT NOT NULL, passed INTEGER NOT NULL, PRIMARY KEY (account, grp)
) WITHOUT ROWID;
`

// A GroupName is the name that an account has in one group, without proof that it is the account's.
type GroupName struct {
	Group  ident.GroupID // the ID of its conversation
	Name   string
	Passed bool // an admin has stated it; otherwise the member has
}

// GroupName returns an account's name in the conversation of a group. Its Name is "" if it has none.
func (tx *Tx) GroupName(conversation ident.GroupID, a ident.AccountID) GroupName {
	n := GroupName{Group: conversation}
	tx.Query("SELECT name, passed FROM group_names WHERE account = ? AND grp = ?", []any{a[:], conversation[:]},
		func(s *sqlite3.Stmt) bool {
			n.Name, n.Passed = s.ColumnText(0), s.ColumnBool(1)
			return false
		})
	return n
}

// SetGroupName stores the result of GroupName.
func (tx *Tx) SetGroupName(a ident.AccountID, n GroupName) {
	tx.Exec("INSERT OR REPLACE INTO group_names (account, grp, name, passed) VALUES (?, ?, ?, ?)",
		a[:], n.Group[:], n.Name, n.Passed)
}

// GroupNames returns the names that an account has in groups.
func (tx *Tx) GroupNames(a ident.AccountID) (all []GroupName) {
	tx.Query("SELECT grp, name, passed FROM group_names WHERE account = ? ORDER BY grp", []any{a[:]}, func(s *sqlite3.Stmt) bool {
		n := GroupName{Name: s.ColumnText(1), Passed: s.ColumnBool(2)}
		copy(n.Group[:], s.ColumnRawBlob(0))
		all = append(all, n)
		return true
	})
	return all
}

// NamedInGroups returns the accounts that have GroupNames.
func (tx *Tx) NamedInGroups() (all []ident.AccountID) {
	tx.Query("SELECT DISTINCT account FROM group_names ORDER BY account", nil, func(s *sqlite3.Stmt) bool {
		var a ident.AccountID
		copy(a[:], s.ColumnRawBlob(0))
		all = append(all, a)
		return true
	})
	return all
}

// EachName calls f with the names of all peers, and with those that accounts have in groups.
func (tx *Tx) EachName(f func(ident.AccountID, string)) {
	tx.Query("SELECT account, name FROM peers WHERE name != '' UNION ALL SELECT account, name FROM group_names", nil,
		func(s *sqlite3.Stmt) bool {
			var a ident.AccountID
			copy(a[:], s.ColumnRawBlob(0))
			f(a, s.ColumnText(1))
			return true
		})
}
