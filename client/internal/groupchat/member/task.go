package member

import (
	"context"
	"strings"

	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// A Task declares one kind of row in the store's table of group tasks. A group has at most one such row, with a due time
// and a note of type T. A task that nothing runs is a marker: it is dropped when it is due, which store.Held never is.
type Task[T any] struct {
	Kind      string   // stored, so it must not change
	Codec     Codec[T] // unset if T is None
	NeedsKeys bool     // the row is dropped with the group's keys
	// Pressing tasks count as unfinished work once they are due. If they waited for the next start, the device would miss
	// its turn in a take-over, or a removed device would keep its access.
	Pressing bool
	// WhileStranded tasks also run for a stranded group. The others wait, in case the user returns to the old link.
	WhileStranded bool
}

// Has reports whether a group has the task.
func (t *Task[T]) Has(tx *store.Tx, id ident.GroupID) bool {
	_, ok := tx.GroupTask(id, t.Kind)
	return ok
}

// Due returns the due time of a group's task, or false if it has none.
func (t *Task[T]) Due(tx *store.Tx, id ident.GroupID) (unixms.Time, bool) {
	e, ok := tx.GroupTask(id, t.Kind)
	return e.Due, ok
}

// Note returns the note of a group's task, or false if it has no such task or the note is malformed.
func (t *Task[T]) Note(tx *store.Tx, id ident.GroupID) (note T, ok bool) {
	e, ok := tx.GroupTask(id, t.Kind)
	if !ok {
		return note, false
	}
	return t.Codec.Decode(e.Note)
}

// Set stores a group's task without a note, replacing any that it has.
func (t *Task[T]) Set(tx *store.Tx, id ident.GroupID, due unixms.Time) {
	tx.SetGroupTask(store.GroupTask{Group: id, Kind: t.Kind, Due: due})
}

// SetNote is Set with a note.
func (t *Task[T]) SetNote(tx *store.Tx, id ident.GroupID, due unixms.Time, note T) {
	tx.SetGroupTask(store.GroupTask{Group: id, Kind: t.Kind, Due: due, Note: t.Codec.Encode(note)})
}

// add is like Set, but keeps an existing task.
func (t *Task[T]) add(tx *store.Tx, id ident.GroupID, due unixms.Time) {
	if !t.Has(tx, id) {
		t.Set(tx, id, due)
	}
}

// reschedule is like Set, but keeps the note of an existing task.
func (t *Task[T]) reschedule(tx *store.Tx, id ident.GroupID, due unixms.Time) {
	e, _ := tx.GroupTask(id, t.Kind)
	tx.SetGroupTask(store.GroupTask{Group: id, Kind: t.Kind, Due: due, Note: e.Note})
}

// Hasten makes a group's task due by a time at the latest, if it has one.
func (t *Task[T]) Hasten(tx *store.Tx, id ident.GroupID, by unixms.Time) {
	if due, ok := t.Due(tx, id); ok {
		t.reschedule(tx, id, min(due, by))
	}
}

// Drop deletes a group's task.
func (t *Task[T]) Drop(tx *store.Tx, id ident.GroupID) { tx.DropGroupTasks(id, t.Kind) }

func (t *Task[T]) rule() taskRule {
	return taskRule{kind: t.Kind, needsKeys: t.NeedsKeys, pressing: t.Pressing, whileStranded: t.WhileStranded}
}

// An AccountTask is like a Task, but a group has one for each account.
type AccountTask[T any] struct {
	Kind          string // ends with a slash, which the account's ID follows in the store
	Codec         Codec[T]
	Pressing      bool
	WhileStranded bool
	// Stale reports whether the daily tidying drops an account's task. g has keys. If it is nil, all are kept.
	Stale func(tx *store.Tx, g *Group, who ident.AccountID, note T) bool
}

// For returns the task of one account.
func (t *AccountTask[T]) For(who ident.AccountID) *Task[T] {
	return &Task[T]{Kind: t.Kind + who.String(), Codec: t.Codec}
}

// Accounts returns the accounts for which a group has the task.
func (t *AccountTask[T]) Accounts(tx *store.Tx, id ident.GroupID) (all []ident.AccountID) {
	for _, e := range tx.TasksOfGroup(id, t.Kind) {
		if who, err := ident.ParseAccountID(strings.TrimPrefix(e.Kind, t.Kind)); err == nil {
			all = append(all, who)
		}
	}
	return all
}

func (t *AccountTask[T]) rule() taskRule {
	return taskRule{kind: t.Kind, pressing: t.Pressing, whileStranded: t.WhileStranded, stale: t.isStale}
}

func (t *AccountTask[T]) isStale(tx *store.Tx, g *Group, e store.GroupTask) bool {
	if t.Stale == nil {
		return false
	}
	var note T
	if t.Codec.Decode != nil {
		note, _ = t.Codec.Decode(e.Note) // Stale judges a malformed note as the zero value
	}
	who, err := ident.ParseAccountID(strings.TrimPrefix(e.Kind, t.Kind))
	return err != nil || t.Stale(tx, g, who, note)
}

// Tasks maps each *Task and *AccountTask to the function that runs it when it is due, or to nil for a marker. The
// function drops or reschedules the task; after an error it is run again.
type Tasks map[interface{ rule() taskRule }]func(context.Context, store.GroupTask) error

// A taskRule is an entry of Tasks without the type of its note.
type taskRule struct {
	kind          string
	needsKeys     bool
	pressing      bool
	whileStranded bool
	run           func(context.Context, store.GroupTask) error
	stale         func(*store.Tx, *Group, store.GroupTask) bool
}

// Register adds kinds of task. Call it before any group is read. It panics if a kind is registered twice.
func (c *Engine) Register(tasks Tasks) {
	for task, run := range tasks {
		rule := task.rule()
		if _, taken := c.rules[rule.kind]; taken {
			panic("group task " + rule.kind + " is registered twice")
		}
		rule.run = run
		c.rules[rule.kind] = rule
	}
}

// ruleOf returns the rule of a row, which is zero for a kind from another release.
func (c *Engine) ruleOf(e store.GroupTask) taskRule {
	if kind, _, ok := strings.Cut(e.Kind, "/"); ok {
		return c.rules[kind+"/"]
	}
	return c.rules[e.Kind]
}
