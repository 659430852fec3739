package admission

import (
	"slices"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/unixms"
)

// redeem applies Redeem and RedeemListing.
func (r *Roster) redeem(c *Change, p directory.Params, protocol directory.Protocol, now unixms.Time) (bool, error) {
	user := c.Actor
	if c.Verb == RedeemListing {
		user = c.User
	}
	before := User{Key: user}
	former, returns := r.find(user)
	if returns {
		before = r.Users[former]
	}
	if c.Actor != user && !r.speaksFor(c.Actor, before) {
		return false, errNotListed()
	}
	if r.checkUser(user) == nil {
		return false, nil
	}
	at := r.invitation(c.Subject)
	if at < 0 {
		return false, errUnknownInvitation()
	}
	i := r.Invitations[at]
	if returns && (i.By != Key{} || i.CreatedAt <= before.RevokedAt) {
		return false, denied(reason.AccessRevoked, "your access was revoked, and only a new invitation from the operator restores it")
	}
	if err := r.checkInvitation(&i, p, now); err != nil {
		return false, err
	}
	if c.Verb == RedeemListing && c.Actor == user && before.RetiredAt != 0 {
		return false, errNotListed()
	}
	r.Invitations = slices.Clone(r.Invitations)
	r.Invitations[at].Used++
	u := User{Key: user, Via: i.Key, InvitedBy: i.By, Label: i.Label, JoinedAt: now, CanInvite: i.CanInvite, Steward: i.Steward,
		SetAt:  before.SetAt, // so that no earlier Set can be replayed
		Keeper: before.Keeper, ListedAt: before.ListedAt, RetiredAt: before.RetiredAt}
	if protocol < directory.RightsProtocol {
		r.forgetDevices(&u)
	}
	if len(c.Keys) > 0 {
		if err := r.listOnAdmission(&u, *c, now); err != nil {
			return false, err
		}
	}
	return r.put(u, MaxUsers)
}

// errNotListed refuses an invitation to a device that would not be admitted afterwards.
func errNotListed() error {
	return denied(reason.DeviceRemoved, reason.TextDeviceRemoved+": accept the invitation on another device, or restore the account "+
		"with it; if a thief has locked you out, ask the operator to run swarmd user revoke with --forget-devices")
}

// listOnAdmission makes the keys of c the devices of u. If the roster's list is no older, either the device that sent c has missed a
// removal, or a thief has postdated that list. Only the devices in both lists count then, until one of them sends a later list.
func (r *Roster) listOnAdmission(u *User, c Change, now unixms.Time) error {
	// A wrong clock must not prevent the admission, and a ListedAt of 0 would mean that there is no list.
	c.Time = max(1, min(c.Time, now))
	if c.Time <= u.ListedAt {
		common := slices.DeleteFunc(slices.Clone(c.Keys), func(k Key) bool { return !r.speaksFor(k, *u) })
		if len(common) > 0 { // otherwise a thief has replaced them all
			c.Keys = common
		}
	}
	if u.RetiredAt == 0 {
		u.Keeper = Key{} // a thief may have named it; now only the listed devices can
	}
	return r.replaceDevices(u, &c, now)
}

// checkInvitation returns the reason for which an invitation admits nobody, or nil.
func (r *Roster) checkInvitation(i *Invitation, p directory.Params, now unixms.Time) error {
	switch i.State(now) {
	case "used":
		return denied(reason.InvitationUsed, "the invitation was already used")
	case "revoked":
		return denied(reason.InvitationRevoked, reason.TextInvitationRevoked)
	case "expired":
		return denied(reason.InvitationExpired, "the invitation expired on "+i.Until.Time().UTC().Format("2006-01-02 at 15:04 UTC"))
	}
	if i.By != (Key{}) && r.allowance(i.By, p) == 0 {
		return denied(reason.InvitationRevoked, "the operator no longer accepts invitations from users")
	}
	return nil
}

func (r *Roster) ask(c *Change, p directory.Params, now unixms.Time) error {
	if c.Subject != c.Actor {
		if p.InviteOnly() {
			return ErrStranger()
		}
		return nil
	}
	at := r.invitation(c.Subject)
	if at < 0 {
		return errUnknownInvitation()
	}
	return r.checkInvitation(&r.Invitations[at], p, now)
}
