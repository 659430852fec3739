package member

import (
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// A message that is stored again is encrypted with the key of that day, which the history of a later member may include. Its
// sender therefore marks it, and admins withhold that key. A public link has the key from the start, so its holder goes by the day
// on which the message was written.

// NoteRepetition records the key of a message that its sender has marked as repeated.
func NoteRepetition(tx *store.Tx, g *Group, m *groups.Message) {
	all, changed := groups.NoteRepetition(Repetitions(tx, g.ID), m)
	if changed {
		erased := func(r groups.Repetition) bool { return r.Day < g.State.Since() }
		markerRepeated.SetNote(tx, g.ID, store.Held, slices.DeleteFunc(all, erased))
	}
}

// Repetitions returns what NoteRepetition has recorded.
func Repetitions(tx *store.Tx, id ident.GroupID) []groups.Repetition {
	all, _ := markerRepeated.Note(tx, id)
	return all
}

// An entitlement is the note of markerEntitled.
type entitlement struct {
	Listed uint64      // the commit since which senders count the account among their readers
	From   unixms.Time // the beginning of its history
}

// entitlementOf returns the entitlement of s, which was entered with log. It is zero for the creator.
func entitlementOf(log []envelope.Envelope, s *groups.State) entitlement {
	a := s.Admission()
	if a.Listed == 0 {
		return entitlement{}
	}
	from := log[a.Listed-1].StoredAt
	if a.ShareDays > 0 {
		from = unixms.Of(from.Time().Truncate(Day).Add(-time.Duration(a.ShareDays) * Day))
	}
	return entitlement{Listed: a.Listed, From: from}
}

// setEntitlement stores the entitlement of a group that this device has entered.
func (c *Engine) setEntitlement(tx *store.Tx, g *Group, e entitlement) {
	if e.Listed == 0 {
		return
	}
	// The history that comes with a move to a successor stands for the membership in its predecessors.
	if first := c.ConversationOf(tx, g.ID); first != g.ID && !g.State.WasMember(c.Core.Me) {
		e.From = c.Core.Millis(tx, devicesync.GroupJoinedAt, string(first[:]))
	}
	markerEntitled.SetNote(tx, g.ID, store.Held, e)
}

// Predates reports whether a message is older than the account's membership and history. Call it only for a repeated one:
// any other is for the members of the time of sending, whenever it was written.
func Predates(tx *store.Tx, g *Group, m *groups.Message) bool {
	e, _ := markerEntitled.Note(tx, g.ID)
	return m.HeadIndex < e.Listed && m.SentAt < e.From
}
