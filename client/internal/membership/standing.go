package membership

import (
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// A devicesync.Standing summarizes a term, and its last write wins. Documents from before release 0.5 have nothing else.

var standings = map[Phase]devicesync.GroupStatus{
	TermOpen:      devicesync.GroupJoined,
	TermUndone:    devicesync.GroupJoined,
	TermRemoved:   devicesync.GroupRemoved,
	TermLeft:      devicesync.GroupLeft,
	TermDisbanded: devicesync.GroupDisbanded,
}

// Standing returns the term in that form, or false if there is none.
func (t Term) Standing() (devicesync.Standing, bool) {
	status, ok := standings[t.Phase]
	return devicesync.Standing{Status: status, Joined: t.Index()}, ok
}

// ReadStanding adds the facts of a standing. past is the first generation after the account's last membership.
func (r *Record) ReadStanding(s devicesync.Standing, past ident.GroupGeneration, l Local, now unixms.Time) {
	switch s.Status {
	case devicesync.GroupJoined:
		switch {
		case s.Joined == 0:
			r.Undo(r.Term.Joined)
		case s.Joined != r.Term.Joined:
			r.Admit(s.Joined)
		}
	case devicesync.GroupRemoved:
		r.End(s.Joined, TermRemoved, past)
	case devicesync.GroupLeft:
		r.End(s.Joined, TermLeft, past)
	case devicesync.GroupDisbanded:
		r.End(s.Joined, TermDisbanded, past)
	case devicesync.GroupDeclined:
		for _, o := range r.offers() {
			if o.Serial == s.Joined && !o.Closed {
				r.noteDeclined(o.Invitation, l, now)
			}
		}
	}
}
