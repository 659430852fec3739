package membership

import (
	"strings"

	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// The methods in this file add facts. None removes one, so each result is at least the record before it.

// Receive adds an offer.
func (r *Record) Receive(o Offer) { r.addOffer(o) }

// Drop closes the offers that match.
func (r *Record) Drop(match func(Offer) bool) {
	for _, o := range r.Offers {
		if match(o) {
			o.Closed = true
			r.addOffer(o)
		}
	}
}

func (r *Record) closeOffer(id ID) { r.Drop(func(o Offer) bool { return o.ID == id }) }

// Begin adds an attempt with new keys, whose public signing key is id. A zero invitation begins a rejoin.
func (r *Record) Begin(id ID, keys []byte, in Invitation, l Local, now unixms.Time) {
	a := r.newAttempt(id, in, l, now)
	a.Keys = keys
	a.NeedsAdmin = !in.Direct
	r.addAttempt(a)
}

func (r *Record) newAttempt(id ID, in Invitation, l Local, now unixms.Time) Attempt {
	a := Attempt{ID: id, Number: 1, Invitation: in, By: l.Device, After: r.Term.Position, Removal: l.Removal,
		Touched: now}
	for _, other := range r.Attempts {
		a.Number = max(a.Number, other.Number+1)
	}
	return a
}

// change applies f to an attempt, if the record still has it.
func (r *Record) change(id ID, f func(*Attempt)) {
	if a, ok := r.Attempts[id]; ok {
		f(&a)
		r.addAttempt(a)
	}
}

// NeedAdmin turns a self-join into a request.
func (r *Record) NeedAdmin(id ID, why string) {
	r.change(id, func(a *Attempt) { a.NeedsAdmin, a.Delay = true, clip(why) })
}

// SetRequest notes an attempt's request, or that it is stored.
func (r *Record) SetRequest(id ID, request Request) {
	r.change(id, func(a *Attempt) { a.Request = request })
}

// Touch notes that a rejoin request was sent again.
func (r *Record) Touch(id ID, now unixms.Time) { r.change(id, func(a *Attempt) { a.Touched = now }) }

// NoteWithdrawn notes that the nodes have the withdrawal of an attempt's request.
func (r *Record) NoteWithdrawn(id ID) { r.change(id, func(a *Attempt) { a.Withdrawn = true }) }

// NoteLeft notes that the departure which a canceled attempt calls for is queued.
func (r *Record) NoteLeft(id ID) { r.change(id, func(a *Attempt) { a.Left = true }) }

// Close stops waiting for an attempt, and leaves the status to the other facts.
func (r *Record) Close(id ID) { r.change(id, func(a *Attempt) { a.Closed = true }) }

// Fail ends the offer and all attempts of an invitation that cannot admit the account.
func (r *Record) Fail(invitation ID, why string) {
	r.closeOffer(invitation)
	for id, a := range r.Attempts {
		if a.Invitation.ID == invitation && !a.Closed {
			r.change(id, func(a *Attempt) { a.Failure, a.Closed = clip(why), true })
		}
	}
}

// Decline declines the offers and cancels the joins that the record has.
func (r *Record) Decline(l Local, now unixms.Time) {
	v := Derive(*r, l, now)
	for id, a := range r.Attempts {
		if !a.rejoins() && !a.Closed {
			r.change(id, func(a *Attempt) { a.Canceled, a.Touched = true, now })
		}
	}
	switch {
	case v.Attempt != nil:
		r.noteDeclined(v.Attempt.Invitation, l, now)
	case v.Offer != nil:
		r.noteDeclined(v.Offer.Invitation, l, now)
	}
	r.Drop(func(Offer) bool { return true })
}

// noteDeclined adds an attempt without keys, which orders the refusal among the other attempts.
func (r *Record) noteDeclined(in Invitation, l Local, now unixms.Time) {
	in.Secret = nil
	a := r.newAttempt(in.ID, in, l, now)
	a.Canceled, a.Closed = true, true
	r.addAttempt(a)
	r.closeOffer(in.ID)
}

// Refuse applies an admin's answer that the account's memberships up to the one that began with commit joined have
// ended. It erases no keys on any device.
func (r *Record) Refuse(joined uint64) {
	for id, a := range r.Attempts {
		if a.rejoins() && !r.overtaken(a) && joined >= r.Term.Index() {
			r.change(id, func(a *Attempt) { a.Refused = true })
		}
	}
}

// Admit notes that the nodes' log has admitted the account with commit joined.
func (r *Record) Admit(joined uint64) {
	t := Term{Position: Position{r.Term.Epoch, joined}, Phase: TermOpen}
	if r.Term.Phase == TermUndone {
		t.Epoch++
	}
	r.Term = mergeTerms(r.Term, t)
}

// Grant is Admit for a membership whose public signing key is known.
func (r *Record) Grant(joined uint64, key ID, now unixms.Time) {
	a, ok := r.Attempts[key]
	if ok && a.Granted == 0 {
		// Keys that are newer than the term can take an earlier place in the log only after a restore.
		if a.After == r.Term.Position && (joined < r.Term.Joined || joined == r.Term.Joined && r.Term.Ended()) {
			r.Term = Term{Position: Position{r.Term.Epoch + 1, joined}, Phase: TermOpen}
		}
		r.change(key, func(a *Attempt) { a.Granted, a.Closed, a.Touched = joined, true, now })
		r.closeOffer(a.Invitation.ID)
	}
	r.Admit(joined)
}

// End notes that the membership which began with commit joined has ended, and the first generation after it.
func (r *Record) End(joined uint64, how Phase, past ident.GroupGeneration) {
	r.Term = mergeTerms(r.Term, Term{Position: Position{r.Term.Epoch, joined}, Phase: how, Past: past})
}

// Undo notes that a restore has taken commit joined out of the log.
func (r *Record) Undo(joined uint64) {
	if r.Term.Joined == joined {
		r.Term.Phase = max(r.Term.Phase, TermUndone)
	}
}

// maxCause is the length of a stored explanation in bytes.
const maxCause = 255

func clip(text string) string { return strings.ToValidUTF8(text[:min(len(text), maxCause)], "") }
