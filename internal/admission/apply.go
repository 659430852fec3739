package admission

import (
	"slices"
	"time"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Lifetimes.
const (
	DefaultLife = 7 * day   // of an invitation
	MaxLife     = 365 * day // of the admin's invitation
	MaxUserLife = 30 * day  // of a user's
	GuestLife   = time.Hour // of a sponsorship

	day = 24 * time.Hour
	// slack is how far the clock of a change's author may be ahead.
	slack = 15 * time.Minute
	// keepExpired is how long an expired invitation stays, so that its holder learns why it fails.
	keepExpired = 30 * day
	// leaveWithin is how long a new user may return the invitation.
	leaveWithin = time.Hour
)

// Shares of the roster, so that neither strangers nor one user can fill it.
const (
	maxUninvited       = MaxUsers / 2
	maxUserInvitations = MaxInvitations * 3 / 4
	invitationsPerUser = 128
	guestsPerUser      = 4
	// returnsPerUse limits the refunds for each use of an invitation.
	returnsPerUse = 2
)

// adminVerbs are the verbs that need an admin key.
var adminVerbs = []Verb{Revoke, Set, InviteInviters, Appoint, InviteSteward, Reverse}

// Apply returns the roster after c, or r itself if c changes nothing. c must come from OpenChange.
// protocol is the one that all nodes have: nodes that apply earlier rules must reach the same roster.
//
// Errors: Denied (the actor may not do this, or the invitation is not valid), Unauthenticated (the actor is
// no user), NotFound, Invalid, Limited.
func (r *Roster) Apply(c *Change, admins directory.Admins, p directory.Params, protocol directory.Protocol,
	now unixms.Time) (*Roster, error) {
	admin := admins.Operates(directory.HexKey(c.Actor))
	if c.Cluster != admins.Cluster {
		return nil, fault.New(fault.Denied, "", "the request is for another cluster")
	}
	adminWithdraws := c.Verb == Withdraw && protocol < directory.OwnInvitationsProtocol
	if !admin && (adminWithdraws || slices.Contains(adminVerbs, c.Verb)) {
		return nil, fault.New(fault.Denied, "", "the request %s", admins.NotAdmin())
	}
	if c.Verb == RedeemListing && protocol < directory.RightsProtocol {
		return nil, fault.Mismatch("accept an invitation with a list of devices", "off until all nodes have protocol %d",
			directory.RightsProtocol)
	}
	if c.listsDevices() && protocol < directory.DevicesProtocol {
		return nil, fault.Mismatch("list devices", "off until all nodes have protocol %d", directory.DevicesProtocol)
	}
	if (c.Verb == Set || c.Verb == InviteInviters) && protocol < directory.InvitersProtocol {
		return nil, fault.Mismatch("change single users", "off until all nodes have protocol %d", directory.InvitersProtocol)
	}
	next := *r
	if c.Verb >= Appoint && c.Verb <= Forbid {
		if protocol < directory.StewardProtocol {
			return nil, fault.Mismatch("stewards", "off until all nodes have protocol %d", directory.StewardProtocol)
		}
		next.Stewarded = true
	}
	if protocol >= directory.RightsProtocol {
		next.keepOutRelease07()
	}
	if c.bySteward() {
		if err := r.CheckSteward(p, c.Steward, c.Actor); err != nil {
			return nil, err
		}
	}
	var changed bool
	var err error
	switch c.Verb {
	case Invite, InviteInviters, InviteSteward, InviteAsking:
		changed, err = next.invite(c, admin, p, protocol, now)
	case Withdraw:
		changed, err = next.withdraw(c, admin)
	case Ask:
		err = r.ask(c, p, now)
	case Redeem, RedeemListing:
		changed, err = next.redeem(c, p, protocol, now)
	case Register:
		changed, err = next.register(c, p, now)
	case Sponsor:
		changed, err = next.sponsor(c, now)
	case Revoke:
		changed, err = next.revoke(c, protocol, now)
	case Set:
		changed, err = next.set(c, now)
	case Leave:
		changed, err = next.leave(c, protocol, now)
	case Devices:
		changed, err = next.listDevices(c, now)
	case Reclaim:
		changed, err = next.reclaim(c, now)
	case Appoint:
		changed, err = next.appoint(c, p, now)
	case Remove, Readmit, Allow, Forbid:
		changed, err = next.order(c, p, now)
	case Reverse:
		changed, err = next.reverse(c, now)
	default:
		err = fault.New(fault.Invalid, "", "verb %d is unknown", c.Verb)
	}
	switch {
	case err != nil:
		return nil, err
	case !changed:
		return r, nil
	}
	if protocol >= directory.RightsProtocol {
		next.endLapsed(r, p)
	}
	return next.Renewed(now), nil
}

// Renewed returns r with a higher serial. Serials follow the clock, so that after a rollback of the signers
// their next change still replaces the rosters of other nodes.
func (r *Roster) Renewed(now unixms.Time) *Roster {
	next := *r
	next.Serial = max(r.Serial+1, uint64(now))
	return &next
}

// Closed returns the roster of a cluster that requires invitations, with a grace period that begins now.
func (r *Roster) Closed(p directory.Params, now unixms.Time) *Roster {
	next := r.Renewed(now)
	next.GraceUntil = now.Add(time.Duration(p.GraceDays()) * day)
	return next
}

// The methods that apply a verb replace a slice before they change it, because earlier rosters share it.

func (r *Roster) register(c *Change, p directory.Params, now unixms.Time) (bool, error) {
	u := User{Key: c.Actor, JoinedAt: now}
	if _, listed := r.find(u.Key); listed || p.InviteOnly() && now >= r.GraceUntil {
		return false, r.checkUser(u.Key)
	}
	if p.InviteOnly() {
		u.Label = "(registered in the grace period)"
	}
	return r.put(u, maxUninvited)
}

// put adds u unless the roster has most users, or replaces the user with its key.
func (r *Roster) put(u User, most int) (bool, error) {
	at, listed := r.find(u.Key)
	if !listed && len(r.Users) >= most {
		return false, fault.New(fault.Limited, "", "the cluster has %d users already", len(r.Users))
	}
	r.Users = slices.Clone(r.Users)
	if listed {
		r.Users[at] = u
	} else {
		r.Users = slices.Insert(r.Users, at, u)
	}
	return true, nil
}

func (r *Roster) sponsor(c *Change, now unixms.Time) (bool, error) {
	user, err := r.admittedAs(c.Actor)
	if err != nil {
		return false, err
	}
	if c.Time <= now || c.Time > now.Add(GuestLife+slack) {
		return false, errClock("want an expiry within %v", GuestLife)
	}
	r.guests = slices.DeleteFunc(slices.Clone(r.guests), func(g guest) bool { return g.until <= now })
	own := 0
	for _, g := range r.guests {
		if g.of == user && g.key == c.Subject {
			return false, nil
		} else if g.of == user {
			own++
		}
	}
	if own >= guestsPerUser || len(r.guests) >= maxGuests {
		return false, fault.New(fault.Limited, "", "%d devices were linked within an hour: try again later", own).
			Because(reason.TooOften)
	}
	r.guests = append(r.guests, guest{key: c.Subject, of: user, until: c.Time})
	return true, nil
}

func (r *Roster) revoke(c *Change, protocol directory.Protocol, now unixms.Time) (bool, error) {
	at, listed := r.find(c.Subject)
	if !listed || r.Users[at].JoinedAt != c.Time {
		return false, fault.New(fault.NotFound, "", "there is no user %s", c.Subject.ID())
	}
	u := r.Users[at]
	if u.RevokedAt == 0 || u.Undoable {
		r.exclude(&u, now)
		u.Reason = c.Text
	}
	if c.Uses == ForgetDevices && protocol >= directory.RightsProtocol { // until then, redeem forgets them
		r.forgetDevices(&u)
	}
	if u == r.Users[at] {
		return false, nil
	}
	return r.put(u, MaxUsers)
}

// exclude ends the admission, the stewardship and the invitations of u.
func (r *Roster) exclude(u *User, now unixms.Time) {
	u.RevokedAt = now
	u.Undoable = false
	u.Steward = false
	r.withdrawAll(u.Key)
}

// withdrawAll ends the invitations of a user.
func (r *Roster) withdrawAll(user Key) {
	r.withdrawIf(func(i Invitation) bool { return i.By == user })
}

func (r *Roster) leave(c *Change, protocol directory.Protocol, now unixms.Time) (bool, error) {
	at, listed := r.find(c.Actor)
	traced := protocol >= directory.DevicesProtocol
	if !listed || traced && r.Users[at].Left() {
		return false, nil
	}
	u := r.Users[at]
	i := r.invitation(u.Via)
	// Leaving must neither undo a revocation or a removal, nor renew the allowance of invitations, devices or orders.
	settled := u.RevokedAt != 0 || u.ListedAt != 0 || now.Sub(u.JoinedAt) > leaveWithin
	hasInvited := slices.ContainsFunc(r.Invitations, func(i Invitation) bool { return i.By == u.Key })
	hasGuests := slices.ContainsFunc(r.guests, func(g guest) bool { return g.of == u.Key })
	hasOrdered := slices.ContainsFunc(r.Orders, func(o Order) bool { return o.Steward == u.Key })
	returnedTooOften := traced && i >= 0 && r.returns(u.Via) >= returnsPerUse*int(r.Invitations[i].Uses)
	// Another key could otherwise use the invitation, and so get the right back.
	lostRight := protocol >= directory.RightsProtocol && i >= 0 && r.Invitations[i].grantsMoreThan(u)
	if settled || hasInvited || hasGuests || hasOrdered || returnedTooOften || lostRight {
		return false, fault.New(fault.Denied, "", "the invitation can no longer be returned")
	}
	if i >= 0 {
		r.Invitations = slices.Clone(r.Invitations)
		r.Invitations[i].Used--
	}
	if traced && i >= 0 {
		r.exclude(&u, now)
		u.Reason = reason.TextInvitationReturned
		return r.put(u, MaxUsers)
	}
	r.Users = slices.Delete(slices.Clone(r.Users), at, at+1)
	return true, nil
}

// returns counts the users who have returned an invitation.
func (r *Roster) returns(invitation Key) (n int) {
	for _, u := range r.Users {
		if u.Via == invitation && u.Left() {
			n++
		}
	}
	return n
}
