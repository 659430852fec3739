package groups

import (
	"math"
	"slices"

	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Withheld lists the keys that a commit keeps from some of its recipients.
type Withheld struct {
	// ShutOut are memberships that cannot decrypt their slots. They stay members, and other members notice nothing.
	// Since a slot locates the next one, they have to rejoin.
	ShutOut []Target
	// Repetitions shorten the history of those who were invited after them.
	Repetitions []Repetition
	// StandingAfter exempts the invitations that expire later, whose guests were members of a predecessor.
	StandingAfter unixms.Time
}

// A Repetition records that a day key decrypts messages that were written on an earlier day.
type Repetition struct {
	Generation ident.GroupGeneration
	Day        uint32 // of the key
	Written    uint32 // the day of the oldest message
	Head       uint64 // the lowest head of the log that their senders had
}

// NoteRepetition returns all with m, which its sender has marked as repeated, and reports whether that changed it.
func NoteRepetition(all []Repetition, m *Message) ([]Repetition, bool) {
	r := Repetition{Generation: m.Generation, Day: m.Day, Written: m.SentAt.Day(), Head: m.HeadIndex}
	if r.Written >= r.Day {
		return all, false
	}
	i := slices.IndexFunc(all, func(o Repetition) bool { return o.Generation == r.Generation && o.Day == r.Day })
	if i < 0 {
		return append(all, r), true
	}
	r.Written = min(r.Written, all[i].Written)
	r.Head = min(r.Head, all[i].Head)
	changed := all[i] != r
	all[i] = r
	return all, changed
}

// listedBy returns the commit since which senders count the holders of an invitation among their readers.
func (w *Withheld) listedBy(in *Invite) uint64 {
	switch {
	case !in.bound():
		return math.MaxUint64
	case in.NotAfter > w.StandingAfter:
		return 0
	}
	return in.Commit
}

// listedFor is listedBy for the account of an addition.
func (s *State) listedFor(w *Withheld, a *Addition) uint64 {
	if in, err := s.core.findInvite(a.Serial); err == nil {
		return w.listedBy(in)
	}
	return a.Replaces // a return; 0 for a standing guest
}

// shareable returns the state from which an account gets its history from day since on, if it has been a reader since the commit
// listed. A key also yields the later ones of its generation, so the earlier ones are withheld with it.
func (s *State) shareable(w *Withheld, listed uint64, since uint32) *State {
	if len(w.Repetitions) == 0 {
		return s
	}
	out := s.Clone()
	for _, r := range w.Repetitions {
		i := slices.IndexFunc(out.chains, func(c chain) bool { return c.g == r.Generation })
		if i >= 0 && r.Head < listed && r.Written < since && since <= r.Day {
			out.chains[i].erase(r.Day + 1)
		}
	}
	return out
}
