package histories

import (
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/devicesync/history"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Each device has a history limit: the time from which it may have the account's messages. A device that is linked
// without history is limited to its link. Any other gets the limit of the device that sends it a history, so nobody
// passes on more than they have. No repair contains content from before the limit, whatever its recipient asks for.

// RecordLimit records the limit of a device that is about to be linked. The caller stores the documents before the
// link, so that no device ever sees the new one without its limit.
func (c *Histories) RecordLimit(tx *store.Tx, fx *core.Effects, d ident.DeviceID, terms Terms) error {
	limit, _ := c.limitOf(tx, c.core.Keys.Device())
	if terms.Withhold {
		limit = unixms.Of(fx.Now).Add(core.LinkMargin)
	}
	if limit == 0 { // nothing is withheld, so the link need not wait for a store
		return tx.Err()
	}
	if err := c.core.GrantHistory(tx, d, limit); err != nil {
		return err
	}
	return c.core.SaveDocuments(tx)
}

// shareLimit lowers the limit of a device to this one's. The caller saves the documents.
func (c *Histories) shareLimit(tx *store.Tx, to ident.DeviceID) error {
	me := c.core.Keys.Device()
	own, _ := c.limitOf(tx, me)
	theirs, known := c.limitOf(tx, to)
	if !known {
		theirs = c.linkTime(to)
	}
	// Without a record of its own, this device would seem to inherit from whichever sends it a history later.
	if err := c.core.GrantHistory(tx, me, own); err != nil {
		return err
	}
	return c.core.GrantHistory(tx, to, min(own, theirs))
}

// limitOf returns the limit of a device, or 0 and false if nothing is known of it. Earlier releases record none. A
// device that they linked has the limit of its history's sender, or else the floor that it states.
func (c *Histories) limitOf(tx *store.Tx, d ident.DeviceID) (limit unixms.Time, known bool) {
	asked := d
	for seen := map[ident.DeviceID]bool{}; !seen[d]; {
		seen[d] = true
		limit, known = c.core.HistoryLimit(tx, d)
		if known {
			break
		}
		sender, _ := c.core.Docs(tx).Get(devicesync.HistorySender, string(d[:]))
		if len(sender) != len(d) {
			limit, known = c.statedFloor(tx, d)
			break
		}
		d = ident.DeviceID(sender)
	}
	if d != asked {
		return min(limit, c.linkTime(asked)), true
	}
	return limit, known
}

// statedFloor returns the floor in a device's last summary, and whether there is one.
func (c *Histories) statedFloor(tx *store.Tx, d ident.DeviceID) (floor unixms.Time, known bool) {
	if d == c.core.Keys.Device() {
		return c.core.Floor(tx), true
	}
	summary, err := history.DecodeSummary(loadSibling(tx, d).Summary)
	if err != nil {
		return 0, false
	}
	return summary.Floor, true
}

// linkTime returns the time from which a device gets the account's messages in any case.
func (c *Histories) linkTime(id ident.DeviceID) unixms.Time {
	var d account.Device
	c.core.Keys.Read(func(s *account.State) { d, _ = core.FindDevice(s, id) })
	return d.AddedAt.Add(core.LinkMargin)
}
