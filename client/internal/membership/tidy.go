package membership

import (
	"slices"
	"time"

	"github.com/starling-swarm/starling/internal/unixms"
)

const (
	// maxEntries limits a record's attempts, its open offers and its closed offers.
	maxEntries = 8
	// InvitationLife is the retention time of the invitation with which the account self-joined. After a restore its
	// key opens the slot of the first generation, so it is kept as long as a leaf key for that generation would be.
	InvitationLife = (7 + 16) * 24 * time.Hour
)

// Tidy closes the entries that can no longer matter, erases the secrets of closed ones, and bounds the record's size.
// Call it after every change: a merge can bring back secrets from a device that has not yet erased them.
func (r *Record) Tidy(l Local, now unixms.Time) {
	r.Drop(func(o Offer) bool { return r.uselessOffer(o, l, now) })
	for id, a := range r.Attempts {
		a.Closed = a.Closed || r.uselessAttempt(a, l, now)
		a.Canceled = a.Canceled || a.rejoins() && r.Term.Phase == TermLeft
		if a.Closed {
			a.Keys, a.Request = nil, Request{}
			if a.Granted != r.Term.Joined || a.Granted == 0 || r.Term.Ended() || now.Sub(a.Touched) > InvitationLife {
				a.Invitation.Secret = nil
			}
		}
		r.Attempts[id] = a
	}
	for _, a := range beyondLimit(r.attempts()) {
		delete(r.Attempts, a.ID)
	}
	for _, o := range beyondLimit(r.rankedOffers(now)) {
		delete(r.Offers, o.ID)
	}
	closed := slices.DeleteFunc(r.offers(), func(o Offer) bool { return !o.Closed })
	slices.Reverse(closed)
	for _, o := range closed {
		o.Secret = nil
		r.Offers[o.ID] = o
	}
	for _, o := range beyondLimit(closed) {
		delete(r.Offers, o.ID)
	}
}

func beyondLimit[T any](entries []T) []T { return entries[min(len(entries), maxEntries):] }

// predatesKeys reports whether the device's keys show that the account has been a member since in was made.
func (l Local) predatesKeys(in Invitation) bool {
	return l.Joined != 0 && !l.Unsure && in.Generation <= l.Keys
}

func (r Record) uselessOffer(o Offer, l Local, now unixms.Time) bool {
	switch {
	case r.Term.Phase == TermDisbanded, l.predatesKeys(o.Invitation):
		return true
	case r.Term.Ended():
		return r.Outdated(o.Invitation)
	}
	return r.IsMember() && !o.trusted() && o.Expires <= now
}

func (r Record) uselessAttempt(a Attempt, l Local, now unixms.Time) bool {
	switch {
	case r.Term.Phase == TermDisbanded:
		return true
	case a.rejoins():
		// An admin may grant it even after another admission, and its keys are then the only ones that work.
		return now.Sub(a.Touched) > 2*l.Keep // the lifetimes of a request and of its welcome
	}
	return l.predatesKeys(a.Invitation) || r.Term.Ended() && r.overtaken(a)
}

// ForSiblings returns the part of the record that goes into a copy. It lacks the term, which is in the groups document,
// and the secrets of closed attempts, which would let a new device read messages from before its link.
func (r Record) ForSiblings() Record {
	out := r.Clone()
	out.Term = Term{}
	for id, a := range out.Attempts {
		if a.Closed {
			a.Invitation.Secret = nil
			out.Attempts[id] = a
		}
	}
	return out
}

// Undecided reports whether the offers and attempts can affect the status of a device that has only the term.
func (r Record) Undecided() bool {
	for _, o := range r.Offers {
		if !o.Closed {
			return true
		}
	}
	for _, a := range r.Attempts {
		if !a.Closed || a.After == r.Term.Position {
			return true
		}
	}
	return false
}
