package store

import (
	"slices"

	"github.com/ncruces/go-sqlite3"

	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// schema27 adds the rows of meta under metaContactChanges. No table changes.
const schema27 = "SELECT 1;"

// maxContactChanges limits the stored renames of one account, and separately its timer changes.
const maxContactChanges = 50

// A ContactChange records that an account changed its name, or that the timer of its conversation changed.
type ContactChange struct {
	At    unixms.Time `json:"at"`    // when this device applied it
	After int64       `json:"after"` // Seq of the newest message at that time

	OldName string `json:"old_name,omitempty"`
	NewName string `json:"new_name,omitempty"`

	Timer uint64 `json:"timer,omitempty"` // a packed devicesync.Timer; 0 for a rename
	Mine  bool   `json:"mine,omitempty"`  // this account set the timer
}

// ContactChanges returns an account's changes, oldest first.
func (tx *Tx) ContactChanges(id ident.AccountID) []ContactChange {
	return metaContactChanges.For(id.String()).Get(tx)
}

// WithContactChanges returns those of the accounts that have changes, with one query.
func (tx *Tx) WithContactChanges(accounts []ident.AccountID) []ident.AccountID {
	changed := metaContactChanges.Suffixes(tx)
	return slices.DeleteFunc(slices.Clone(accounts), func(id ident.AccountID) bool {
		_, found := slices.BinarySearch(changed, id.String())
		return !found
	})
}

// AddContactChange records a change after the newest message. It ignores a timer that it already has.
func (tx *Tx) AddContactChange(id ident.AccountID, change ContactChange) {
	all := tx.ContactChanges(id)
	sameKind := func(other ContactChange) bool { return (other.Timer == 0) == (change.Timer == 0) }
	count := 0
	for _, other := range all {
		if change.Timer != 0 && other.Timer == change.Timer {
			return
		}
		if sameKind(other) {
			count++
		}
	}
	if count >= maxContactChanges { // a flood of one kind must not displace the other
		oldest := slices.IndexFunc(all, sameKind)
		all = slices.Delete(all, oldest, oldest+1)
	}
	change.After = tx.LastSeq()
	tx.setContactChanges(id, append(all, change))
}

func (tx *Tx) setContactChanges(id ident.AccountID, all []ContactChange) {
	if len(all) == 0 {
		metaContactChanges.For(id.String()).Drop(tx)
		return
	}
	metaContactChanges.For(id.String()).Set(tx, all)
}

// DropContactChanges deletes an account's changes up to a time.
func (tx *Tx) DropContactChanges(id ident.AccountID, upTo unixms.Time) {
	all := tx.ContactChanges(id)
	had := len(all)
	all = slices.DeleteFunc(all, func(c ContactChange) bool { return c.At <= upTo })
	if len(all) < had {
		tx.setContactChanges(id, all)
	}
}

// DropChangesOfAbsent calls DropContactChanges for each account whose messages are all gone, and whose direct
// conversation is empty.
func (tx *Tx) DropChangesOfAbsent(upTo unixms.Time) {
	var absent []ident.AccountID
	tx.Query("SELECT author FROM gone EXCEPT SELECT sender FROM messages", nil, func(s *sqlite3.Stmt) bool {
		var id ident.AccountID
		copy(id[:], s.ColumnRawBlob(0))
		absent = append(absent, id)
		return true
	})
	for _, id := range absent {
		if tx.LastSent(id.String()) == 0 {
			tx.DropContactChanges(id, upTo)
		}
	}
}
