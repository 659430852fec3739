package model

import (
	"slices"
	"time"

	"github.com/starling-swarm/starling/client"
)

// rekeyTime is the "minutes" in which the threat model has an admin's device replace a group's keys.
const rekeyTime = 5 * time.Minute

// judgeRemovedDevice requires that d shows nothing that was written after it lost access. It may be in a thief's hands.
func (o *oracle) judgeRemovedDevice(d *device) {
	o.judgeListing(d)
	for _, x := range o.messages {
		if !o.views[d].readable(x) {
			continue
		}
		if x.from == d {
			o.judgeLateMessage(x)
			continue
		}
		t := o.transferOf(x)
		if !x.involves(d.account) {
			o.fail("leak", "%s shows %v", d, x)
		}
		o.judgeHistory(x, t, d)
		// A sibling's copy can arrive long before the message itself is stored.
		if o.journal.shownBefore(x, d, d.removedAt) {
			continue
		}
		// A scheduled message is shown on all devices from the time that it is due.
		if x.scheduled && x.from.account == d.account || o.undoneLimit(d.removedAt, t) != noLimit {
			continue
		}
		switch g := x.to.group; {
		case g == nil && t.stored.from.After(d.removedAt):
			o.fail("removed-device-reads", "%s shows %v", d, x)
		case g != nil && t.stored.from.After(o.rekeyedBy(g, d)):
			o.fail("removed-device-reads-group", "%s shows %v", d, x)
		}
	}
}

// judgeLateMessage requires that the removed device which wrote x does not show it as sent if its recipient rejects it.
func (o *oracle) judgeLateMessage(x *message) {
	d, to := x.from, x.to.account
	if to == nil || to == d.account || x.scheduled || !x.queued.After(d.removedAt) || o.views[d].out == nil {
		return
	}
	sent := o.views[d].messages[x].state == client.StateStored
	if sent && !o.journal.everShown(x, to.devices) && o.undoneLimit(d.removedAt, o.transferOf(x)) == noLimit {
		o.fail("false-sent", "%v is stored on %s, which had been removed", x, d)
	}
}

// rekeyedBy returns when g must have replaced the keys that a removed device had, or never: a device of its account has
// been online since the removal, and then one of an admin.
func (o *oracle) rekeyedBy(g *group, removed *device) time.Time {
	told := never
	for _, d := range o.devicesOf(removed.account) {
		told = earlier(told, d.online.heldFor(opportunity, removed.removedAt))
	}
	rekeyed := never
	for _, d := range o.members {
		v := o.views[d].groups[g]
		if told.Before(never) && v.Status == client.GroupJoined && v.Role == client.RoleAdmin {
			rekeyed = earlier(rekeyed, d.online.heldFor(rekeyTime, later(told, g.member(d.account).promoted)))
		}
	}
	return rekeyed
}

// hasRemovedDevice reports whether a removed device still has its profile.
func (m *model) hasRemovedDevice() bool {
	return slices.ContainsFunc(m.devices(), func(d *device) bool { return d.removed() && d.Client != nil && !d.abandoned() })
}
