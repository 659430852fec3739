package model

import (
	"slices"
	"time"

	"github.com/starling-swarm/starling/client"
)

// judgeGroup requires that the members of g agree on its state, and that its changes have completed.
func (o *oracle) judgeGroup(g *group) {
	versions := map[string][]*device{}
	for _, d := range o.members {
		v := o.views[d].groups[g]
		s := g.member(d.account)
		joined := v.Status == client.GroupJoined
		if joined {
			version := o.describeGroup(v)
			versions[version] = append(versions[version], d)
		}
		switch {
		case joined && !s.possible.isOpen():
			o.fail("group-intruder", "%s is in %s, which its account has left or never joined", d, g)
		case v.Status == client.GroupLeft && departureLimit(s, o.joinedViews(g)) != noLimit:
		case !joined && o.joinLimit(d.account, g, v.Status) != noLimit:
		case !joined && (s.certain.isOpen() || o.countsAsMember(g, d.account)) && !o.awaitsRejoin(d, g):
			o.fail("group-limbo", "%s is a member of %s, but shows %q (%s)", d, g, v.Status, v.Cause)
		}
		o.judgeGroupWork(g, d)
		o.judgeAdmission(g, d)
		o.judgeFoldedUnread(g, d)
	}
	o.judgePosting(g)
	o.judgeAdmin(g)
	if len(versions) > 1 {
		o.fail("group-fork", "%s is %s", g, describeAll(versions))
	}
}

// judgeGroupWork requires that d has nothing left to do in g that does not wait for a user.
func (o *oracle) judgeGroupWork(g *group, d *device) {
	v := o.views[d].groups[g]
	if o.awaitsRejoin(d, g) {
		return
	}
	if v.Warning != "" {
		o.fail("group-warning", "%s on %s: %s", g, d, v.Warning)
	}
	if v.Status != client.GroupJoined {
		return
	}
	for _, p := range v.Pending {
		// Every member lists the requests of others, but only admins can answer them.
		othersRequest := p.Kind == "request" || p.Kind == "return"
		if !p.Held && (!othersRequest || v.Role == client.RoleAdmin) {
			o.fail("group-pending", "%s on %s: %s of %s: %s", g, d, p.Kind, o.nameOf(p.Account.String()),
				p.Cause)
		}
	}
	for _, member := range v.Members {
		invitee := o.accountNamed(o.nameOf(member.Account.String()))
		if member.Status == "invited" && member.Invitation == "queued" && o.recipientLimit(invitee) == noLimit {
			o.fail("invitation-stuck", "%s on %s: the invitation of %s is still queued", g, d,
				o.nameOf(member.Account.String()))
		}
	}
}

// judgeAdmission requires that an invitee and an admin do not wait for each other.
func (o *oracle) judgeAdmission(g *group, d *device) {
	a, own := d.account, o.views[d].groups[g]
	for _, e := range o.members {
		v := o.views[e].groups[g]
		if v.Status != client.GroupJoined || v.Role != client.RoleAdmin || g.member(a).unknown {
			continue
		}
		if a.blockedSince(e.account, time.Time{}) || e.account.blockedSince(a, time.Time{}) {
			continue
		}
		invited := slices.ContainsFunc(v.Members, func(m client.GroupMember) bool {
			return m.Account == a.id && m.Status == "invited" && (m.Invitation == "sent" || m.Invitation == "delivered")
		})
		// Admins look for an invitee's recovery at intervals that double, up to a day.
		sinceInvitation := a.recoveredAt.Sub(g.member(a).admitted)
		unseen := sinceInvitation > 5*time.Minute && time.Since(a.recoveredAt) < min(sinceInvitation, day)
		if invited && !unseen && own.Status == "" && !a.blockedSince(g.member(a).inviter, g.member(a).admitted) {
			o.fail("invitation-lost", "%s does not know %v, although %s shows its invitation as sent", d, g, e)
		}
		if own.Status == client.GroupWaiting && !holds(v, a) {
			o.fail("request-lost", "%s waits to join %v, but its admin %s has no request to answer", d, g, e)
		}
	}
}

// joinedViews returns g as each device shows it that has its keys.
func (o *oracle) joinedViews(g *group) (views []client.Group) {
	for _, d := range o.members {
		if v := o.views[d].groups[g]; v.Status == client.GroupJoined {
			views = append(views, v)
		}
	}
	return views
}

// countsAsMember reports whether any device that can read the log of g lists a as a full member.
func (o *oracle) countsAsMember(g *group, a *account) bool {
	for _, v := range filter(o.joinedViews(g), func(v client.Group) bool { return v.Stranded == nil }) {
		for _, member := range v.Members {
			if member.Account == a.id && member.Status == "member" {
				return true
			}
		}
	}
	return false
}

// missesRefusal reports whether d cannot learn from an admin, as its sibling has, that its account was removed.
func (o *oracle) missesRefusal(d, sibling *device, g *group) bool {
	return o.views[sibling].groups[g].Status == client.GroupRemoved && o.awaitsRejoin(d, g)
}

// awaitsRejoin reports whether d is excused from taking part in g, which may be nil.
func (o *oracle) awaitsRejoin(d *device, g *group) bool {
	if g == nil {
		return false
	}
	var admins []client.Group
	for _, e := range o.members {
		v := o.views[e].groups[g]
		if v.Status != client.GroupJoined || v.Role != client.RoleAdmin {
			continue
		}
		if o.knowsAdmin(d, g, g.member(e.account)) && !mayHaveLostRequest(e, d) {
			admins = append(admins, v)
		}
	}
	return rejoinLimit(d.account, o.views[d].groups[g], admins) != noLimit
}
