package envelope

import "slices"

// Tag marks the store of a message that should notify its recipients. It is opaque to storage nodes; package
// pushwire makes and reads it.
type Tag [16]byte

// The sizes of a note, which package pushwire makes and reads.
const (
	NoteSize     = 208
	LongNoteSize = 600
)

// ValidNote reports whether note is empty or has the size of a note.
func ValidNote(note []byte) bool {
	return len(note) == 0 || len(note) == NoteSize || len(note) == LongNoteSize
}

// HasNotes reports whether the request has a store with a note.
func (r *Request) HasNotes() bool {
	return slices.ContainsFunc(r.Ops, func(op Op) bool {
		put, ok := op.(Store)
		return ok && len(put.Note) > 0
	})
}

// Fetched tells a swarm's leader that the device of a push registration has the envelopes up to UpTo, and needs no
// notification of them. It is not replicated. With an UpTo of 0 it asks whether the subscription has expired, and the
// result's Seq is a pushwire.Outcome.
type Fetched struct {
	Key  [KeySize]byte
	UpTo Seq
}

// TestPush makes a swarm's leader send a test notification to a registration. The result's Seq is a
// pushwire.Outcome.
type TestPush struct{ Key [KeySize]byte }

func (Fetched) kind() opKind  { return opFetched }
func (TestPush) kind() opKind { return opTestPush }

// ForLeader reports whether the request has an operation that only the swarm's leader can perform, although it
// changes nothing in the mailbox.
func (r *Request) ForLeader() bool {
	return slices.ContainsFunc(r.Ops, func(op Op) bool { return op.kind() == opFetched || op.kind() == opTestPush })
}

// Notifies reports whether op should notify the mailbox's readers. An unmarked store in an inbox may be a
// receipt, which a group does not have.
func (op Store) Notifies() bool {
	return op.Wake != nil || op.Namespace == GroupMail && !op.Silent || op.Namespace == GroupAsk
}
