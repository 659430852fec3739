package model

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client"
)

// This file holds what makes the world less kind: age, people who never return, and wrong clocks.

// A year of use is played in a few visits. Time passes for free between them, and each makes up the certificates and the
// generations of the weeks that it stands for.
const (
	ageVisits    = 7
	ageInterval  = 56 * day // less than a take-over needs
	weeksOfVisit = 8
)

// age makes all accounts and groups more than a year old.
func age(m *model, _ *call) {
	for range ageVisits {
		passDowntime(m, &call{duration: ageInterval})
		time.Sleep(electionTime)
		ctx, cancel := context.WithTimeout(m.t.Context(), patience)
		for _, a := range m.accounts {
			m.must("age "+a.name, ageAccount(ctx, a))
		}
		for _, g := range m.groups {
			m.must("age "+g.name, m.ageGroup(ctx, g))
		}
		cancel()
		time.Sleep(10 * time.Second)
	}
}

// ageAccount adds a certificate for each week. Renaming a device does that.
func ageAccount(ctx context.Context, a *account) error {
	d := find(a.current(), func(d *device) bool { return d.stop != nil })
	if d == nil {
		return nil
	}
	for week := weeksOfVisit - 1; week >= 0; week-- {
		label := d.name
		if week > 0 {
			label += fmt.Sprint("-", week)
		}
		if _, err := d.Device(d.Account().Device).Rename(ctx, label); err != nil {
			return err
		}
	}
	return nil
}

// ageGroup adds a generation for each week.
func (m *model) ageGroup(ctx context.Context, g *group) error {
	admin := find(m.devices(), func(d *device) bool {
		return !d.gone() && d.stop != nil && m.groupOn(d, g).Role == client.RoleAdmin
	})
	for week := 0; admin != nil && week < weeksOfVisit; week++ {
		if err := admin.Group(g.id).Rekey(ctx); err != nil {
			return err
		}
	}
	return nil
}

// openRequests has the users open the unverified requests that strangers have made. Only that verifies an old account.
func (o *oracle) openRequests() {
	for _, d := range o.members {
		for _, from := range o.accounts {
			_, claimed := o.views[d].claimed[from.name]
			if claimed && o.views[d].facts["contact "+from.name] == "" && o.hasApproached(from, d.account) {
				o.must("open a request", o.operate(d.name+" opens a request", d, func(ctx context.Context) error {
					if d.isVisited() {
						_ = d.WaitOnline(ctx) // a device that stays offline leaves the check to its next visit
					}
					return d.Contact(from.id).CheckRequest(ctx)
				}))
			}
		}
	}
}

// hasApproached reports whether the user of an account has written to another, or has invited it.
func (m *model) hasApproached(from, to *account) bool {
	wrote := func(x *message) bool { return x.from.account == from && x.to.account == to }
	invited := func(g *group) bool { return g.member(to).inviter == from }
	return slices.ContainsFunc(m.messages, wrote) || slices.ContainsFunc(m.groups, invited)
}

// abandonDevice turns a device off for good. It stays in its account.
func abandonDevice(m *model, c *call) {
	m.halt(c.device)
	c.device.abandonedAt = earlier(c.device.abandonedAt, time.Now())
}

// abandonAccount abandons all devices of a person.
func abandonAccount(m *model, c *call) {
	for _, d := range c.account.current() {
		abandonDevice(m, &call{device: d})
	}
}

// lastUse returns when an abandoned device was last connected, and never for other devices.
func (d *device) lastUse() time.Time {
	if !d.abandoned() {
		return never
	}
	last := d.born
	for _, s := range d.connected {
		last = later(last, earlier(s.until, d.abandonedAt))
	}
	return last
}

// absentSince returns when the person of a opened the app for the last time, or never.
func (a *account) absentSince() time.Time {
	last := time.Time{}
	for _, d := range a.devices {
		if !d.removed() {
			last = later(last, d.lastUse())
		}
	}
	if last.IsZero() {
		return never
	}
	return last
}

// rejectedSkew is the error of a clock beyond which the cluster serves no device.
const rejectedSkew = day

// setClock makes the clock of a device wrong by a duration, or right.
func setClock(m *model, c *call) {
	d := c.device
	changed := d.skew.Swap(int64(c.duration)) != int64(c.duration)
	d.clockAhead.set(c.duration > 0)
	d.furthestAhead = max(d.furthestAhead, c.duration)
	if changed && d.stop == nil && d.Client != nil { // an open profile follows the monotonic clock
		m.reopen(d)
	}
}

// setNodeClock makes the clock of a node wrong by a duration, or right.
func setNodeClock(m *model, c *call) { m.world.Embedded.SetClock(c.number, c.duration) }

// now returns the time by the device's clock.
func (d *device) now() time.Time { return time.Now().Add(time.Duration(d.skew.Load())) }

func (d *device) clockIsRejected() bool { return time.Duration(d.skew.Load()).Abs() > rejectedSkew }
