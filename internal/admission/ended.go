package admission

import (
	"slices"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/unixms"
)

// withdrawIf ends the selected invitations, and reports whether there were any.
func (r *Roster) withdrawIf(selected func(Invitation) bool) (changed bool) {
	r.Invitations = slices.Clone(r.Invitations)
	for at, i := range r.Invitations {
		if !i.Withdrawn && selected(i) {
			r.Invitations[at].Withdrawn = true
			changed = true
		}
	}
	return changed
}

// without returns the roster in which the selected invitations have ended, or r if there are none.
func (r *Roster) without(selected func(Invitation) bool, now unixms.Time) *Roster {
	next := *r
	if !next.withdrawIf(selected) {
		return r
	}
	return next.Renewed(now)
}

// WithoutInvitations returns the roster in which all invitations have ended.
func (r *Roster) WithoutInvitations(now unixms.Time) *Roster {
	return r.without(func(Invitation) bool { return true }, now)
}

// AfterCharter returns the roster without the invitations of admin keys that have ended. Those of an unknown key end if none of the
// former keys is left.
func (r *Roster) AfterCharter(former, admins directory.Admins, now unixms.Time) *Roster {
	anyLeft := slices.ContainsFunc(former.Keys, func(k directory.AdminKey) bool { return admins.Operates(k.Key) })
	return r.without(func(i Invitation) bool {
		if i.OfUnknownKey() {
			return !anyLeft
		}
		return i.By == Key{} && !admins.Operates(directory.HexKey(i.Admin))
	}, now)
}

// AfterRights returns the roster without the invitations and guests of rights that have ended since before, or r if there are none.
// Apply does that itself. Call it when the parameters or the protocol change, from directory.RightsProtocol on.
func (r *Roster) AfterRights(before *Roster, p directory.Params, now unixms.Time) *Roster {
	next := *r
	if !next.endLapsed(before, p) {
		return r
	}
	next.keepOutRelease07()
	return next.Renewed(now)
}

// endLapsed ends the invitations and guests of rights that have ended, which would otherwise work again once the right is given
// again. It reports whether there were any.
func (r *Roster) endLapsed(before *Roster, p directory.Params) bool {
	withdrew := r.withdrawIf(func(i Invitation) bool { return r.hasLapsed(i, before, p) })
	guests := len(r.guests)
	r.guests = slices.DeleteFunc(slices.Clone(r.guests), func(g guest) bool { return r.checkUser(g.of) != nil })
	return withdrew || len(r.guests) < guests
}

// hasLapsed reports whether the maker of i has lost the right with which i was made.
func (r *Roster) hasLapsed(i Invitation, before *Roster, p directory.Params) bool {
	switch {
	case i.By == Key{}: // see AfterCharter
		return false
	case i.Commitment != [32]byte{}: // only a steward can make it
		return !r.isSteward(i.By)
	case before.isInviter(i.By): // also if all users may invite, because their allowance is smaller
		return !r.isInviter(i.By)
	}
	return r.allowance(i.By, p) == 0
}

// OfUnknownKey reports whether an admin has made i before the roster recorded the key.
func (i *Invitation) OfUnknownKey() bool { return i.By == Key{} && i.Admin == Key{} }

// Valid returns the invitations that can admit somebody.
func (r *Roster) Valid(now unixms.Time) []Invitation {
	return slices.DeleteFunc(slices.Clone(r.Invitations), func(i Invitation) bool { return i.State(now) != "valid" })
}
