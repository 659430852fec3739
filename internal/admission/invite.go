package admission

import (
	"slices"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/unixms"
)

func (r *Roster) invite(c *Change, admin bool, p directory.Params, protocol directory.Protocol, now unixms.Time) (bool, error) {
	i := Invitation{Key: c.Subject, Label: c.Text, CreatedAt: now, Until: c.Time, Uses: c.Uses,
		CanInvite: c.Verb == InviteInviters || c.Verb == InviteSteward, Steward: c.Verb == InviteSteward, Commitment: c.Digest}
	life := MaxLife
	if !admin {
		i.By, life = r.owner(c.Actor), MaxUserLife
	} else if protocol >= directory.AttributionProtocol {
		i.Admin = c.Actor
	}
	if at := r.invitation(i.Key); at >= 0 && r.Invitations[at].By == i.By {
		return false, nil
	} else if at >= 0 || i.Key == (Key{}) {
		return false, fault.New(fault.Invalid, "", "the invitation's key is taken")
	}
	r.Invitations = slices.DeleteFunc(slices.Clone(r.Invitations),
		func(i Invitation) bool { return now.Sub(i.Until) > keepExpired })
	if !admin {
		if err := r.mayInvite(c.Actor, &i, p, now); err != nil {
			return false, err
		}
	}
	switch {
	case i.Uses == 0 || i.Until <= now || i.Until > now.Add(life+slack):
		return false, errClock("want at least one use and an expiry within %d days", life/day)
	case len(r.Invitations) >= MaxInvitations:
		return false, fault.New(fault.Limited, "", "the cluster has %d invitations already", MaxInvitations)
	}
	r.Invitations = append(r.Invitations, i)
	return true, nil
}

// mayInvite checks a user's invitation against the operator's allowance.
func (r *Roster) mayInvite(actor Key, i *Invitation, p directory.Params, now unixms.Time) error {
	if _, err := r.actingFor(actor); err != nil {
		return err
	}
	own, ofUsers, open := 0, 0, 0
	for _, o := range r.Invitations {
		if o.By != (Key{}) {
			ofUsers++
		}
		if o.By == i.By {
			own++
			if o.State(now) == "valid" {
				open += int(o.Uses - o.Used)
			}
		}
	}
	switch allowed := r.allowance(i.By, p); {
	case allowed == 0:
		return fault.New(fault.Denied, "", reason.PrefixMayNotInvite+"; ask them for that right").Because(reason.MayNotInvite)
	case open+int(i.Uses) > allowed:
		return fault.New(fault.Limited, "", reason.PrefixUnusedInvitations+"%d unused invitations at a time, and have %d",
			allowed, open).Because(reason.UnusedInvitations)
	case own >= invitationsPerUser || ofUsers >= maxUserInvitations:
		return fault.New(fault.Limited, "", "too many recent invitations: ask the operator for one").
			Because(reason.TooManyInvitations)
	}
	return nil
}

func (r *Roster) withdraw(c *Change, admin bool) (bool, error) {
	at := r.invitation(c.Subject)
	if at < 0 {
		return false, fault.New(fault.NotFound, "", "there is no invitation %s", c.Subject.ID())
	}
	if !admin {
		user, err := r.actingFor(c.Actor)
		if err != nil || user != r.Invitations[at].By {
			return false, fault.New(fault.Denied, "", "only the operator and its maker may withdraw an invitation")
		}
	}
	was := r.Invitations[at].Withdrawn
	r.Invitations = slices.Clone(r.Invitations)
	r.Invitations[at].Withdrawn = true
	return !was, nil
}
