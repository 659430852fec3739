package devices

import (
	"context"
	"fmt"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/text/naming"
	"github.com/starling-swarm/starling/internal/unixms"
)

// A device that stays away for longer than keep-days is removed, because it may be lost and still gets the keys of
// every generation. The device that removes it has warned the user a week before. That week also protects the
// devices of an account that were all away, or could not reach the cluster.
const warningTime = 7 * core.Day

// silentFrom returns when a device has been away for too long.
func (c *Manager) silentFrom(d account.Device) unixms.Time {
	days := account.SilentDays(c.core.Net.Directory().AwayDays(d.LastSeen))
	return unixms.Time(0).Add(time.Duration(int(d.LastSeen)+days) * core.Day)
}

// removalOf returns from when a device may be removed, or 0 if the user has not been warned of that.
func (c *Manager) removalOf(tx *store.Tx, d account.Device) unixms.Time {
	silent, warned := c.silentFrom(d), metaWarned.For(d.ID.String()).Get(tx)
	if warned < silent.Add(-warningTime) {
		return 0
	}
	return warned.Add(warningTime)
}

// others returns the account's other devices.
func (c *Manager) others() (out []account.Device) {
	c.core.Keys.Read(func(s *account.State) {
		for _, d := range s.Devices() {
			if d.ID != s.Device() {
				out = append(out, d)
			}
		}
	})
	return out
}

// Removals returns from when each device that the user was warned about may be removed.
func (c *Manager) Removals(tx *store.Tx) map[ident.DeviceID]unixms.Time {
	out := map[ident.DeviceID]unixms.Time{}
	for _, d := range c.others() {
		if at := c.removalOf(tx, d); at != 0 {
			out[d.ID] = at
		}
	}
	return out
}

// removable returns the devices that a generation at t leaves out.
func (c *Manager) removable(t time.Time) (out []ident.DeviceID, err error) {
	err = c.core.View(func(tx *store.Tx) error {
		for _, d := range c.others() {
			if at := c.removalOf(tx, d); at != 0 && at <= unixms.Of(t) {
				out = append(out, d.ID)
			}
		}
		return tx.Err()
	})
	return out, err
}

// unwarned returns the devices that the user must be warned about at now.
func (c *Manager) unwarned(tx *store.Tx, now unixms.Time) (out []account.Device) {
	for _, d := range c.others() {
		if now >= c.silentFrom(d).Add(-warningTime) && c.removalOf(tx, d) == 0 {
			out = append(out, d)
		}
	}
	return out
}

// WarningDue reports whether WarnOfSilence has work.
func (c *Manager) WarningDue(tx *store.Tx) bool {
	return len(c.unwarned(tx, unixms.Of(c.core.EstimatedTime()))) > 0
}

// WarnOfSilence tells the user of the devices that will be removed in a week.
func (c *Manager) WarnOfSilence(ctx context.Context) error {
	t, err := c.core.VerifiedTime(ctx)
	if err != nil {
		return err
	}
	if err := c.in.Sync(ctx); err != nil { // the devices' reports may be waiting
		return err
	}
	now := unixms.Of(t)
	return c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		for _, d := range c.unwarned(tx, now) {
			metaWarned.For(d.ID.String()).Set(tx, now)
			fx.Emit(core.Event{Kind: core.EventAccount, Text: "devices"}, core.Event{Kind: core.EventNotice,
				Text: fmt.Sprintf("your device %q has been offline for %d days: open Starling on it before %s, "+
					"or it will be removed from the account", naming.Clean(d.Label), now.Day()-d.LastSeen,
					t.Add(warningTime).UTC().Format(time.DateOnly)),
				Reason: reason.Of(reason.DeviceSilent, "device", naming.Clean(d.Label), "date", t.Add(warningTime))})
		}
		return tx.Err()
	})
}

// reportAfter is how long the erasure may send no report before ReportPresence does.
const reportAfter = 7 * core.Day

// PresenceDue reports whether ReportPresence has work.
func (c *Manager) PresenceDue(tx *store.Tx) bool {
	last := max(metaReported.Get(tx), metaFetched.Get(tx), c.linkedAt())
	return c.core.Keys.ManyDevices() && c.core.NowMS().Sub(last) > reportAfter
}

// ReportPresence repeats this device's last report, which tells the others that it is in use. That takes one request, so a
// device whose runs are too short for the erasure is not removed.
func (c *Manager) ReportPresence(context.Context) error {
	return c.core.UpdateLazy(func(tx *store.Tx, fx *core.Effects) error {
		c.queueReport(tx, fx)
		return tx.Err()
	})
}
