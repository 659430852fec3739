package model

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/reason"
)

// This file holds the excuses about the standing of devices and the membership of groups.

// standingLimit returns the limit by which d may be out of its account although no user removed it.
func standingLimit(d *device) limit {
	warning := fmt.Sprintf("your device %q has been offline", d.name)
	warned := slices.ContainsFunc(d.account.devices, func(e *device) bool {
		return slices.ContainsFunc(d.model.journal.noticesOf(e), func(n string) bool { return strings.Contains(n, warning) })
	})
	if warned && d.longestAbsence() > d.model.keep {
		return limitExpiry
	}
	return noLimit
}

// longestAbsence returns the longest time in which d has had no opportunity to fetch.
func (d *device) longestAbsence() (longest time.Duration) {
	last := d.born
	for _, s := range d.online {
		if until := earlier(s.until, time.Now()); until.Sub(s.from) >= opportunity {
			longest, last = max(longest, s.from.Sub(last)), until
		}
	}
	return max(longest, time.Since(last))
}

// departureLimit returns the limit by which a group may still list an account that has left it. views holds the
// group as each device shows it that has its keys.
func departureLimit(s *membership, views []client.Group) limit {
	if s.left.by == nil || s.certain.isOpen() {
		return noLimit
	}
	hasAdmin := slices.ContainsFunc(views, func(v client.Group) bool { return v.Role == client.RoleAdmin })
	if !hasAdmin || s.left.by.gone() && time.Since(s.left.at) >= max(s.left.by.model.keep, 30*day) {
		return limitFormerMember
	}
	return noLimit
}

// joinLimit returns the limit by which an account that shows a status may not know that it has joined g.
func (m *model) joinLimit(a *account, g *group, status client.GroupStatus) limit {
	if status == client.GroupWaiting || status == client.GroupReturning {
		return noLimit
	}
	if status == "" && g.created.by.account == a && writeLimit(g.created.by, g.created.at) != noLimit {
		return limitRemovedSender
	}
	admitted := g.member(a).admitted
	for _, d := range a.devices {
		if d.Client == nil || !d.gone() || g.member(a).certain.isOpen() {
			continue
		}
		shown := m.groupOn(d, g).Status
		unshared := !earlier(d.removedAt, d.abandonedAt).Before(admitted) && writeLimit(d, admitted) != noLimit
		if shown == client.GroupWaiting || shown == client.GroupJoined && unshared {
			return limitRemovedSender
		}
	}
	return m.unsharedJoinLimit(a, g)
}

// unsharedJoinLimit returns the limit by which no device of a knows g: the one that joined by a link was removed
// before it could tell its siblings.
func (m *model) unsharedJoinLimit(a *account, g *group) limit {
	joined := g.member(a).joined
	knows := func(d *device) bool { return m.groupOn(d, g).Status != "" }
	if joined.by == nil || !joined.by.gone() || slices.ContainsFunc(a.current(), knows) {
		return noLimit
	}
	return writeLimit(joined.by, joined.at)
}

// root returns the device that created or recovered the account, and from which d descends by links.
func (d *device) root() *device {
	for d.parent != nil {
		d = d.parent
	}
	return d
}

// mayHaveLostRequest reports whether d's last request to rejoin may have been lost in a recovery of an admin's account.
func mayHaveLostRequest(admin, d *device) bool {
	recovered := admin.root()
	return recovered != admin.account.devices[0] && recovered.born.After(d.root().born) &&
		time.Since(recovered.born) < rejoinInterval
}

// knowsAdmin reports whether d's account must have learned of an admin's promotion. After a recovery, that takes an
// earlier device that had the opportunity, and was not itself waiting for the keys of g.
func (m *model) knowsAdmin(d *device, g *group, admin *membership) bool {
	recovered := d.root()
	if recovered == d.account.devices[0] || admin.promoted.IsZero() || admin.succeeds {
		return true
	}
	return slices.ContainsFunc(d.account.devices, func(e *device) bool {
		if e.Client != nil && m.groupOn(e, g).Status == client.GroupReturning {
			return false
		}
		return e.online.heldFor(opportunity, admin.promoted).Before(recovered.born)
	})
}

// lostKeysLimit returns the limit by which a neither reads nor writes in g: only removed devices have its keys.
func (m *model) lostKeysLimit(a *account, g *group) limit {
	mayHaveKeys := func(d *device) bool { return m.groupOn(d, g).Status != client.GroupReturning }
	if slices.ContainsFunc(a.devices, (*device).gone) && !slices.ContainsFunc(a.current(), mayHaveKeys) {
		return limitRejoin
	}
	return noLimit
}

// approvalTime is the period after a recovery in which a rejoin needs an admin's approval.
const approvalTime = 72 * time.Hour

// rejoinLimit returns the limit by which a member's device may lack the group's keys. admins holds the group
// as each admin's device that it can reach shows it.
func rejoinLimit(a *account, own client.Group, admins []client.Group) limit {
	if own.Status != client.GroupReturning {
		return noLimit
	}
	held := slices.ContainsFunc(admins, func(v client.Group) bool { return holds(v, a) })
	if len(admins) == 0 || held && time.Since(a.recoveredAt) < approvalTime {
		return limitRejoin
	}
	return noLimit
}

// catchUpTime is the maximum age of the messages that a readmitted member receives.
const catchUpTime = 30 * day

// catchUpLimit returns the limit by which d may lack a group message that was stored while its account, or that of the
// author, waited for the group's keys.
func catchUpLimit(t transfer, d *device) limit {
	if d.parent != nil || d.born.After(t.stored.from) {
		return limitLostDevices
	}
	_, hadKeys := t.to.group.member(d.account).certain.covering(t.stored)
	if !hadKeys && d == d.account.devices[0] { // it has lost them with a revoked device, not in a recovery
		return limitRejoin
	}
	return readmissionLateLimit(t, d)
}

// readmissionLateLimit returns the limit by which t was out of reach when d had the group's keys and was online.
func readmissionLateLimit(t transfer, d *device) limit {
	hasKeys := t.to.group.member(d.account).certain.heldFor(0, later(t.stored.until, d.born))
	if hasKeys.Equal(never) {
		hasKeys = time.Now() // it was admitted during the check
	}
	fetched := earlier(d.online.heldFor(opportunity, hasKeys), time.Now())
	switch {
	case fetched.Sub(t.stored.from) >= min(catchUpTime, d.model.keep):
		return limitExpiry
	case fetched.After(clearedAt(t)):
		return limitFullMailbox
	}
	return noLimit
}

// adminLimit returns the limit by which no admin of g has its keys: one has stopped opening the app, or its creator had no
// opportunity to store spare keys. v is g as a member shows it.
func (m *model) adminLimit(g *group, v client.Group) limit {
	for _, member := range v.Members {
		a := find(m.accounts, func(a *account) bool { return a.id == member.Account })
		if member.Role == client.RoleAdmin && a != nil && (a.absentSince().Before(never) || v.Stranded != nil && g.isGone(a)) {
			return limitAbsence
		}
	}
	return writeLimit(g.created.by, g.created.at)
}

// isGone reports whether an account has stopped opening the app, or has left g.
func (g *group) isGone(a *account) bool {
	s := g.member(a)
	return a.absentSince().Before(never) || s.left.by != nil && s.left.at.After(s.admitted) && !s.certain.isOpen()
}

// admissionLimit returns the limit by which d waits to enter g, which may be nil, or to move it to a continued cluster: all its
// admins have stopped opening the app, or have left.
func (o *oracle) admissionLimit(d *device, g *group) limit {
	if g == nil || slices.ContainsFunc(o.admins(g), func(a *account) bool { return !g.isGone(a) }) {
		return noLimit
	}
	if v := o.views[d].groups[g]; v.Status == client.GroupWaiting || v.Status == client.GroupReturning || v.Stranded != nil {
		return limitAbsence
	}
	return noLimit
}

// companyLimit returns the limit by which d has not moved g, which may be nil, to a continued cluster: no other member has come.
func (o *oracle) companyLimit(d *device, g *group) limit {
	if g == nil || o.views[d].groups[g].Stranded == nil {
		return noLimit
	}
	hasCome := func(a *account) bool { return a != d.account && lists(o.views[d].groups[g], a) && !o.stayedAway(a) }
	if slices.ContainsFunc(o.accounts, hasCome) {
		return noLimit
	}
	return limitAbsence
}

// holdLimit returns the limit by which x stays queued: its device knows of an undone removal, and no admin has been asked.
func (o *oracle) holdLimit(x *message) limit {
	g := x.to.group
	holds := func(d *device) bool { return len(o.views[d].groups[g].Revived) > 0 }
	if g == nil || !slices.ContainsFunc(o.devicesOf(x.from.account), holds) {
		return noLimit
	}
	canAnswer := func(d *device) bool {
		return o.views[d].groups[g].Role == client.RoleAdmin && g.member(d.account).certain.isOpen()
	}
	if slices.ContainsFunc(o.members, canAnswer) {
		return noLimit
	}
	return limitRestore
}

// audienceMayHaveGrown reports whether the group of x may have a reader that its device did not know of when it was written, or
// the device cannot know the readers of a sibling's edit.
func audienceMayHaveGrown(x *message) bool {
	for _, w := range x.changes {
		stored := sendingSpan(w.by, w.at)
		if _, watched := x.from.online.covering(span{stored.from, stored.until.Add(opportunity)}); w.isEdit() && w.by != x.from && !watched {
			return true
		}
	}
	since := span{from: x.queued, until: time.Now()}
	for _, s := range x.to.group.members {
		_, stayed := s.certain.covering(since)
		unknown := !s.admitted.IsZero() && x.from.online.heldFor(opportunity, s.admitted).After(x.queued)
		if unknown || !stayed && s.possible.overlaps(since) {
			return true
		}
	}
	return false
}

// audienceLimit returns the limit by which x, shown as s, has failed: it or an edit had to be stored again after its group had grown.
func (o *oracle) audienceLimit(x *message, t transfer, s *shown) limit {
	if x.to.group == nil || !strings.Contains(fmt.Sprint(s.cause), reason.TextAudienceGrown) {
		return noLimit
	}
	if !audienceMayHaveGrown(x) {
		return noLimit
	}
	if time.Since(x.queued) >= o.retention(x.to) {
		return limitExpiry
	}
	for _, w := range x.changes {
		if w.isEdit() && o.resentLimit(transfer{w.by, x.to, sendingSpan(w.by, w.at)}) != noLimit {
			return limitRestore
		}
	}
	return o.resentLimit(t)
}
