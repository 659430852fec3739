package devices

import (
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// A restore of the cluster can undo generations that this device has never seen. If it started one before their
// author has stored them again, the account's chain would fork, and only the recovery phrase repairs that.

// replayWindow is how long after a restore the weekly generations pause. It does not follow keep-days, because keys
// are not renewed meanwhile. Only a continued cluster, to which each device must be brought by hand, waits longer for absent ones.
const replayWindow = 16 * core.Day

// awaitsReplay reports whether a restore is so recent that a device with a lost generation may still return.
func (c *Manager) awaitsReplay(tx *store.Tx) bool {
	return c.inReplayWindow(tx) || len(c.Awaited(tx)) > 0
}

func (c *Manager) inReplayWindow(tx *store.Tx) bool {
	restored := c.core.RestoreTime(tx)
	return restored != 0 && c.core.NowMS().Sub(restored) < replayWindow
}

// Awaited returns the other devices that have not been online since a recent restore, and so may hold a
// generation that the cluster has lost.
func (c *Manager) Awaited(tx *store.Tx) (out []ident.DeviceID) {
	if !c.inReplayWindow(tx) && !c.core.AwaitsLatecomers() {
		return nil
	}
	restored, me := c.core.RestoreTime(tx), c.core.Keys.Device()
	// A device that was linked since has none of the earlier reports.
	acted := map[ident.DeviceID]unixms.Time{}
	for _, e := range tx.DeviceEvents() {
		if e.By != nil {
			acted[*e.By] = max(acted[*e.By], e.At)
		}
	}
	c.core.Keys.Read(func(s *account.State) {
		for _, d := range s.Devices() {
			seen := max(d.AddedAt, acted[d.ID], MetaFetchedBy.For(d.ID.String()).Get(tx))
			if d.ID != me && seen < restored && d.LastSeen <= restored.Day() {
				out = append(out, d.ID)
			}
		}
	})
	return out
}

// lostGenerations returns a number that no generation undone by a restore has reached, or 0 if there can be none.
// Contacts accept a recovery only above the generation that they know.
func (c *Manager) lostGenerations() (g ident.Generation) {
	if d := c.core.Net.Directory(); d != nil && d.Params.Losses() != 0 {
		return c.generationOfNow() // a device may have stored only a part of the lost certificates again
	}
	head := c.core.LastCertAt()
	c.core.View(func(tx *store.Tx) error {
		if head < c.core.RestoreTime(tx) {
			g = c.generationOfNow()
		}
		return nil
	})
	return g
}

// generationOfNow counts ten seconds as one generation. Accounts change more slowly, so the result is also above
// the generations that followed an earlier recovery.
func (c *Manager) generationOfNow() ident.Generation {
	return ident.Generation(c.core.Net.Now().Unix() / 10)
}
