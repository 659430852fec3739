package model

import (
	"slices"
	"time"

	"github.com/starling-swarm/starling/client"
)

// This file holds the judgements about what must outlast a recovery: membership, the group's admin, and timers.

// stays reports whether the account has been a member since before t, with or without the group's keys.
func (s *membership) stays(t time.Time) bool {
	p, ok := s.possible.covering(span{t, never})
	return ok && !s.unknown && s.left.at.Before(p.from) && s.certain.overlaps(span{p.from, t})
}

// judgeReturn requires that a member who was recovered and admitted again has what the group wrote since the recovery,
// and that the others have what it wrote meanwhile.
func (o *oracle) judgeReturn(x *message, t transfer, a *account) {
	g, author := x.to.group, x.from.account
	if g == nil || a == author || t.stored.until.Equal(never) || entitled(t, a) {
		return
	}
	if !g.member(author).stays(x.queued) || !g.member(a).stays(x.queued) {
		return
	}
	if mayBeGone(x, a) || a.blockedSince(author, x.queued) || o.senderIsTold(x) || o.resentLimit(t) != noLimit {
		return
	}
	devices := o.devicesOf(a)
	if slices.ContainsFunc(devices, func(d *device) bool { return o.views[d].readable(x) }) {
		return
	}
	for _, d := range devices {
		if o.views[d].groups[g].Status == client.GroupJoined && catchUpLimit(t, d) == noLimit {
			o.fail("lost-in-return", "%v is not on %s, although both accounts were members", x, d)
		}
	}
}

// judgeRestoredDeletion requires that d, which shows x, has not got it back from a backup after its author deleted it for
// everyone.
func (o *oracle) judgeRestoredDeletion(x *message, d *device) {
	for _, w := range x.changes {
		if w.key != fieldDeleted || o.changeIsDue(x, w, d.account) || d.root().born.Before(x.queued) {
			continue
		}
		t := transfer{w.by, x.to, sendingSpan(w.by, w.at)}
		sent := !t.stored.until.Equal(never) && !x.cleared[w.by.account] && !x.withdrawn
		if sent && !d.account.blockedSince(w.by.account, w.at) && o.repetitionIsDue(w, t, d) && o.restoredDeletionLimit(x, d) == noLimit {
			o.fail("undeleted-by-backup", "%s shows %v, which %s deleted for everyone", d, x, w.by)
		}
	}
}

// repetitionIsDue reports whether the recovered device d must have learned of the deletion w, which t has stored.
func (o *oracle) repetitionIsDue(w write, t transfer, d *device) bool {
	author, g := w.by.account, t.to.group
	if d.account == author {
		return true
	}
	if g == nil {
		contacts := author.trusts[d.account] && d.account.trusts[author] && !author.blockedSince(d.account, w.at)
		return contacts && d.root().born.After(w.at)
	}
	_, authorIn := g.member(author).certain.covering(t.stored)
	return authorIn && o.views[d].groups[g].Status == client.GroupJoined && g.member(d.account).stays(w.at) &&
		readmissionLateLimit(t, d) == noLimit
}

// judgeAdmin requires that a group in which somebody can write has an admin who can change it.
func (o *oracle) judgeAdmin(g *group) {
	views := o.joinedViews(g)
	if len(views) == 0 || slices.ContainsFunc(views, func(v client.Group) bool { return v.Role == client.RoleAdmin }) {
		return
	}
	if o.adminLimit(g, views[0]) == noLimit {
		o.fail("group-without-admin", "no device can change %v, which is %s", g, o.describeGroup(views[0]))
	}
}

// agreedTimer returns the timer that a message must get which d writes now, or 0. That takes a conversation whose timer
// was set only once, and long enough ago.
func (m *model) agreedTimer(d *device, to peer) time.Duration {
	settings := filter(m.timerSettings, func(s timerSetting) bool {
		return s.to == to && (to.group != nil || s.by.account == d.account) ||
			s.to.account == d.account && s.by.account == to.account
	})
	if len(settings) != 1 || settings[0].failed {
		return 0
	}
	s := settings[0]
	t := transfer{s.by, s.to, sendingSpan(s.by, s.at)}
	if !t.stored.until.Before(time.Now()) {
		return 0
	}
	if g := to.group; g != nil {
		if m.groupOn(d, g).Status == client.GroupReturning { // it learns the timer before it can send
			return s.after
		}
	} else if !d.account.trusts[to.account] || !to.account.trusts[d.account] {
		return 0
	}
	knew := func(e *device) bool {
		fetched := couldFetch(e, t, earlier(time.Now(), t.stored.from.Add(m.keep)))
		return fetched && (e == d || e.removed() && e.online.heldFor(2*opportunity, t.stored.until).Before(d.born))
	}
	if entitled(t, d.account) && slices.ContainsFunc(d.account.devices, knew) {
		return s.after
	}
	return 0
}

// judgeTimer requires that x, which d shows, disappears if its conversation had a timer.
func (o *oracle) judgeTimer(x *message, d *device) {
	s := o.views[d].messages[x]
	if x.agreedTimer > 0 && !s.disappears && s.state != client.StateQueued && s.state != client.StateFailed {
		o.fail("timer-lost", "%s shows %v without its conversation's timer of %v", d, x, x.agreedTimer)
	}
}
