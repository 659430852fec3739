package histories

import (
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// A history's sender can be removed before its offer arrives. The shared documents, which do not expire, therefore
// name the sender, so that the recipient knows that it may ask the other devices for the earlier messages.

// recordSender names this device as the sender of another one's history, passes on its limit, and deletes the entries
// of removed devices.
func (c *Histories) recordSender(tx *store.Tx, to ident.DeviceID, now unixms.Time) error {
	for _, subject := range c.core.Docs(tx).Subjects(devicesync.Histories) {
		if c.inAccount(subject) {
			continue
		}
		if err := c.core.Docs(tx).Remove(now, devicesync.Histories, subject); err != nil {
			return err
		}
	}
	if err := c.shareLimit(tx, to); err != nil {
		return err
	}
	me := c.core.Keys.Device()
	if err := c.core.Docs(tx).Set(now, devicesync.HistorySender, string(to[:]), me[:]); err != nil {
		return err
	}
	return c.core.SaveDocuments(tx)
}

// awaitsRemovedSender reports whether this device has seen no offer of its history, and the sender was removed.
func (c *Histories) awaitsRemovedSender(tx *store.Tx) bool {
	me := c.core.Keys.Device()
	sender, ok := c.core.Docs(tx).Get(devicesync.HistorySender, string(me[:]))
	return ok && !c.core.FloorLowered(tx) && !c.inAccount(string(sender))
}

// inAccount reports whether id holds the bytes of the ID of one of the account's devices.
func (c *Histories) inAccount(id string) bool {
	for _, d := range c.siblings() {
		if id == string(d.ID[:]) {
			return true
		}
	}
	me := c.core.Keys.Device()
	return id == string(me[:])
}
