package store

import (
	"github.com/ncruces/go-sqlite3"

	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// GroupTask is a scheduled task for a group. Package groupchat defines the kinds; a group has at most one
// task of each kind.
type GroupTask struct {
	Group ident.GroupID
	Kind  string
	Due   unixms.Time
	Note  []byte
}

// SetGroupTask stores a task, replacing the group's task of the same kind.
func (tx *Tx) SetGroupTask(e GroupTask) {
	if e.Note == nil {
		e.Note = []byte{}
	}
	tx.Exec("INSERT INTO group_errands (grp, kind, due, note) VALUES (?,?,?,?) ON CONFLICT (grp, kind) "+
		"DO UPDATE SET due = excluded.due, note = excluded.note",
		e.Group[:], e.Kind, e.Due, e.Note)
	if e.Due != Held {
		tx.db.scheduled.Fire() // a reader waits for the end of this transaction
	}
}

// GroupTaskScheduled returns a channel that is closed when a task with a due time is next stored. Call it before
// reading the tasks.
func (db *DB) GroupTaskScheduled() <-chan struct{} { return db.scheduled.Watch() }

// GroupTasks returns all tasks, ordered by due time.
func (tx *Tx) GroupTasks() (out []GroupTask) {
	tx.Query("SELECT grp, kind, due, note FROM group_errands ORDER BY due, grp, kind", nil,
		func(s *sqlite3.Stmt) bool {
			out = append(out, GroupTask{ident.GroupID(s.ColumnRawBlob(0)), s.ColumnText(1),
				timeOf(s, 2),
				s.ColumnBlob(3, nil)})
			return true
		})
	return out
}

// GroupTask returns one task.
func (tx *Tx) GroupTask(id ident.GroupID, kind string) (e GroupTask, ok bool) {
	tx.Query("SELECT due, note FROM group_errands WHERE grp = ? AND kind = ?", []any{id[:], kind},
		func(s *sqlite3.Stmt) bool {
			e, ok = GroupTask{id, kind, timeOf(s, 0), s.ColumnBlob(1, nil)}, true
			return false
		})
	return e, ok
}

// DropGroupTasks deletes a group's tasks of the given kinds, or all of them if no kind is given.
func (tx *Tx) DropGroupTasks(id ident.GroupID, kinds ...string) {
	if len(kinds) == 0 {
		tx.Exec("DELETE FROM group_errands WHERE grp = ?", id[:])
	}
	for _, kind := range kinds {
		tx.Exec("DELETE FROM group_errands WHERE grp = ? AND kind = ?", id[:], kind)
	}
}

// GroupHandover holds received keys for entering a group until they are used.
type GroupHandover struct {
	N       int64
	Group   ident.GroupID
	Welcome bool // an admin's answer to a rejoin request; otherwise from another own device
	Body    []byte
}

// AddGroupHandover stores a handover.
func (tx *Tx) AddGroupHandover(h GroupHandover) {
	tx.Exec("INSERT INTO group_handovers (grp, welcome, body) VALUES (?,?,?)", h.Group[:], h.Welcome, h.Body)
}

// GroupHandovers returns the pending handovers, oldest first: a later one lacks the day keys that its author has erased
// meanwhile.
func (tx *Tx) GroupHandovers() (out []GroupHandover) {
	tx.Query("SELECT n, grp, welcome, body FROM group_handovers ORDER BY n", nil,
		func(s *sqlite3.Stmt) bool {
			out = append(out, GroupHandover{s.ColumnInt64(0), ident.GroupID(s.ColumnRawBlob(1)),
				s.ColumnBool(2),
				s.ColumnBlob(3, nil)})
			return true
		})
	return out
}

// DropGroupHandover deletes a handover.
func (tx *Tx) DropGroupHandover(n int64) { tx.Exec("DELETE FROM group_handovers WHERE n = ?", n) }

// GroupVouch records whether a member's account vouches for its key. Joined identifies the membership.
type GroupVouch struct {
	Group   ident.GroupID
	Account ident.AccountID
	Joined  uint64
	Good    bool
}

// GroupVouched returns the result of verifying a member. ok is false if there is none.
func (tx *Tx) GroupVouched(id ident.GroupID, account ident.AccountID, joined uint64) (good, ok bool) {
	tx.Query("SELECT good FROM group_vouches WHERE grp = ? AND account = ? AND joined = ?",
		[]any{id[:], account[:], joined}, func(s *sqlite3.Stmt) bool {
			good, ok = s.ColumnBool(0), true
			return false
		})
	return good, ok
}

// SaveGroupVouch stores the result of verifying a member, replacing those of its earlier memberships.
func (tx *Tx) SaveGroupVouch(v GroupVouch) {
	tx.Exec("DELETE FROM group_vouches WHERE grp = ? AND account = ? AND joined < ?", v.Group[:],
		v.Account[:], v.Joined)
	tx.Exec("INSERT INTO group_vouches (grp, account, joined, good) VALUES (?,?,?,?) ON CONFLICT (grp, "+
		"account, joined) DO UPDATE SET good = excluded.good",
		v.Group[:], v.Account[:], v.Joined, v.Good)
}

// DropGroupVouches forgets the results for the memberships that began after a commit.
func (tx *Tx) DropGroupVouches(id ident.GroupID, after uint64) {
	tx.Exec("DELETE FROM group_vouches WHERE grp = ? AND joined > ?", id[:], after)
}

// UnverifiedGroupSenders returns the senders of a group's unverified messages.
func (tx *Tx) UnverifiedGroupSenders(conversation string) (out []ident.AccountID) {
	tx.Query("SELECT DISTINCT sender FROM messages WHERE conversation = ? AND unverified = 1",
		[]any{conversation}, func(s *sqlite3.Stmt) bool {
			out = append(out, ident.AccountID(s.ColumnRawBlob(0)))
			return true
		})
	return out
}
