package core

import (
	"time"

	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/unixms"
)

// linkMargin keeps the messages from just before a link below the floor, although clocks differ.
const linkMargin = time.Second

// Floor returns the time from which this device is to have the account's messages: that of its link, or 0 after
// RemoveFloor.
func (c *Core) Floor(tx *store.Tx) unixms.Time {
	me := c.Keys.Device()
	if string(tx.Meta(store.MetaNoFloor)) == string(me[:]) {
		return 0
	}
	return c.AddedAt().Add(linkMargin)
}

// Withheld reports whether a time is before this device's link, and the device was offered no history.
func (c *Core) Withheld(tx *store.Tx, at unixms.Time) bool {
	return at < c.AddedAt() && c.Floor(tx) != 0
}

// RemoveFloor records that no message is too old for this device: it created or recovered the account, or another
// device began to send it a history.
func (c *Core) RemoveFloor(tx *store.Tx) {
	me := c.Keys.Device()
	tx.SetMeta(store.MetaNoFloor, me[:])
}

// AddedAt returns when this device joined the account.
func (c *Core) AddedAt() (at unixms.Time) {
	c.Keys.Read(func(s *account.State) {
		d, _ := FindDevice(s, s.Device())
		at = d.AddedAt
	})
	return at
}
