package core

import (
	"math"
	"time"

	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// LinkMargin keeps the messages from just before a link below the floor, although clocks differ.
const LinkMargin = time.Second

// Floor returns the time from which this device asks for the account's messages: that of its link, and after LowerFloor its
// history limit, or 0 if it has none.
func (c *Core) Floor(tx *store.Tx) unixms.Time {
	link := c.AddedAt().Add(LinkMargin)
	if !c.FloorLowered(tx) {
		return link
	}
	limit, _ := c.HistoryLimit(tx, c.Keys.Device())
	return min(limit, link)
}

// Withheld reports whether a time is before the link that this device's floor stands for.
func (c *Core) Withheld(tx *store.Tx, at unixms.Time) bool {
	floor := c.Floor(tx)
	return floor != 0 && at.Add(LinkMargin) < floor
}

// LowerFloor records that this device is to have messages from before it joined: it created or recovered the account,
// or another device began to send it a history.
func (c *Core) LowerFloor(tx *store.Tx) {
	me := c.Keys.Device()
	metaNoFloor.Set(tx, me[:])
}

// FloorLowered reports whether LowerFloor was called.
func (c *Core) FloorLowered(tx *store.Tx) bool {
	me := c.Keys.Device()
	return string(metaNoFloor.Get(tx)) == string(me[:])
}

// HistoryLimit returns the time from which a device may have the account's messages, and whether the shared documents record
// one.
func (c *Core) HistoryLimit(tx *store.Tx, d ident.DeviceID) (limit unixms.Time, recorded bool) {
	n := c.Docs(tx).Number(devicesync.HistoryLimit, string(d[:]))
	if n == 0 {
		return 0, false
	}
	return unixms.Time(math.MaxInt64 - min(n, math.MaxInt64)), true
}

// GrantHistory records that a device may have the messages from a time on. The field counts down from the largest
// time, so that the earliest grant wins a merge. The caller saves the documents.
func (c *Core) GrantHistory(tx *store.Tx, d ident.DeviceID, from unixms.Time) error {
	return c.Docs(tx).Raise(devicesync.HistoryLimit, string(d[:]), uint64(math.MaxInt64-from))
}

// AddedAt returns when this device joined the account.
func (c *Core) AddedAt() (at unixms.Time) {
	c.Keys.Read(func(s *account.State) {
		d, _ := FindDevice(s, s.Device())
		at = d.AddedAt
	})
	return at
}
