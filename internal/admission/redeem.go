package admission

import (
	"slices"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/unixms"
)

func (r *Roster) redeem(c *Change, p directory.Params, now unixms.Time) (bool, error) {
	if r.checkUser(c.Actor) == nil {
		return false, nil
	}
	at := r.invitation(c.Subject)
	if at < 0 {
		return false, errUnknownInvitation()
	}
	i := r.Invitations[at]
	if u, revoked := r.find(c.Actor); revoked && (i.By != Key{} || i.CreatedAt <= r.Users[u].RevokedAt) {
		return false, denied(reason.AccessRevoked, "your access was revoked, and only a new invitation from the operator restores it")
	}
	if err := r.checkInvitation(&i, p, now); err != nil {
		return false, err
	}
	r.Invitations = slices.Clone(r.Invitations)
	r.Invitations[at].Used++
	r.dropDevices(c.Actor) // of a user who returns
	u := User{Key: c.Actor, Via: i.Key, InvitedBy: i.By, Label: i.Label, JoinedAt: now, CanInvite: i.CanInvite,
		Steward: i.Steward}
	if before, returns := r.find(c.Actor); returns {
		u.SetAt = r.Users[before].SetAt // so that no earlier Set can be replayed
	}
	return r.put(u, MaxUsers)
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
