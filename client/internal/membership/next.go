package membership

import (
	"slices"

	"github.com/starling-swarm/starling/internal/unixms"
)

// A Verb is a kind of action.
type Verb uint8

// These actions change only the device's store. Next is called again after each.
const (
	EraseKeys  Verb = iota + 1 // the membership whose keys the device has is over
	RecordTerm                 // call Admit: the record lacks that membership
	Leave                      // queue a departure and call NoteLeft: a canceled attempt was granted
	Accept                     // call Begin with the attempt's invitation
	Abandon                    // call Fail: the link is older than the account's removal
)

// These actions need the network.
const (
	SelfJoin  Verb = iota + Abandon + 1 // commit the account's admission
	AskAdmins                           // keep the join request stored, and read the log for its answer
	Withdraw                            // store the withdrawal of the request, and call NoteWithdrawn
	Look                                // search the log for an admission that nobody is waiting for
	SeekKeys                            // ask the siblings for the keys, then use spare keys, then ask to rejoin
)

// Immediate reports whether the action needs no network.
func (v Verb) Immediate() bool { return v <= Abandon }

// An Action is something that a device has to do.
type Action struct {
	Verb    Verb
	Attempt Attempt // of Accept, only the invitation; zero for EraseKeys, RecordTerm and SeekKeys
}

// Next returns either one immediate action, or all that need the network.
func Next(r Record, l Local, now unixms.Time) []Action {
	if l.Joined != 0 {
		return r.nextWithKeys(l)
	}
	if r.Term.Phase == TermDisbanded {
		return nil
	}
	v := Derive(r, l, now)
	if first, ok := r.immediate(v, l); ok {
		return []Action{first}
	}
	var all []Action
	switch {
	case v.Attempt == nil:
	case v.Attempt.NeedsAdmin:
		all = append(all, Action{AskAdmins, *v.Attempt})
	default:
		all = append(all, Action{SelfJoin, *v.Attempt})
	}
	for _, a := range r.Candidates(false) {
		if r.live(a, l) {
			// A rejoin suspends the join, but an admin can still grant a request that was sent before.
			if v.Attempt == nil && a.Request.Body != nil {
				all = append(all, Action{Look, a})
			}
			continue
		}
		if a.NeedsAdmin && !a.Withdrawn && !r.overtaken(a) {
			all = append(all, Action{Withdraw, a})
		}
		all = append(all, Action{Look, a})
	}
	// A rejoin would be refused if an admin has invited the account again.
	if r.IsMember() && !l.Replaced && (v.Offer == nil || !v.Offer.ByAdmin) {
		all = append(all, Action{Verb: SeekKeys})
	}
	return all
}

func (r Record) nextWithKeys(l Local) []Action {
	unrecorded := r.Term.Phase == TermUndone || r.Term.Joined < l.Joined
	switch {
	case l.Leaving:
		return nil
	case r.ends(l.Joined):
		return []Action{{Verb: EraseKeys}}
	case r.Term.Phase == TermNone, unrecorded && !l.Unsure:
		return []Action{{Verb: RecordTerm}}
	}
	for _, a := range r.attempts() {
		if a.Granted == l.Joined && a.Canceled && !a.Left {
			return []Action{{Leave, a}}
		}
		if !a.Canceled && !a.rejoins() {
			break // the account has changed its mind again
		}
	}
	return nil
}

// immediate returns the first immediate action of a device without keys.
func (r Record) immediate(v View, l Local) (Action, bool) {
	joins := r.Candidates(false)
	for _, a := range joins {
		if r.live(a, l) && a.NeedsAdmin && r.Outdated(a.Invitation) && r.Term.Ended() {
			return Action{Abandon, a}, true
		}
	}
	// A join continues with new keys when another device is removed, and ends with the device that began it.
	if len(joins) > 0 {
		a := joins[0]
		if a.Exposed(l) && !a.Canceled && !r.overtaken(a) && !r.followed(a) && slices.Contains(l.Devices, a.By) {
			return Action{Accept, Attempt{Invitation: a.Invitation}}, true
		}
	}
	o := v.Offer
	if o == nil || !o.Automatic && (!o.ByAdmin || r.Term.Phase != TermUndone) {
		return Action{}, false
	}
	declined := v.Attempt == nil && r.outcome().Canceled // the user must confirm
	begun := slices.ContainsFunc(joins, func(a Attempt) bool { return a.Invitation.ID == o.ID && r.live(a, l) })
	return Action{Accept, Attempt{Invitation: o.Invitation}}, !declined && !begun
}

// followed reports whether a later attempt has used the invitation of a.
func (r Record) followed(a Attempt) bool {
	for _, b := range r.Attempts {
		if b.Number > a.Number && b.Invitation.ID == a.Invitation.ID {
			return true
		}
	}
	return false
}

// Settled reports whether a look at the log that found no admission was the last one that an attempt needs. A request
// can be granted for as long as the nodes keep it. Any other join is committed at once.
func (r Record) Settled(a Attempt, l Local, now unixms.Time) bool {
	if r.live(a, l) { // it continues if the rejoin that suspends it is refused
		return false
	}
	return now.Sub(a.Touched) > l.Keep || a.Canceled && !a.NeedsAdmin && a.By == l.Device
}
