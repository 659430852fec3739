package core

import (
	"time"

	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/unixms"
)

// RestoreTime returns when the cluster was last restored, or 0. For a restore that the directory does not state,
// it is the time at which this device noticed it. No single replica of several can cause a result, so it may delay
// changes of keys.
func (c *Core) RestoreTime(tx *store.Tx) unixms.Time {
	t := metaRestoreTime.Get(tx)
	if d := c.Net.Directory(); d != nil {
		return max(t, d.Params.RestoredAt())
	}
	return t
}

// DamageTime returns when this device learned of the last loss to a damaged disk, or 0. The directory does not say when it was.
func (c *Core) DamageTime(tx *store.Tx) unixms.Time {
	if d := c.Net.Directory(); d != nil && uint64(d.Params.Losses()) != metaLosses.Get(tx) { // the check is still to come
		return c.NowMS()
	}
	return metaDamageTime.Get(tx)
}

// SuspectedAt returns when this device last had any sign of a restore, or 0. A single node can cause one.
func (c *Core) SuspectedAt(tx *store.Tx) unixms.Time {
	return max(c.RestoreTime(tx), MetaRestoredAt.Get(tx))
}

// SuspectsRestore reports whether other devices may still store changes that a restore has undone.
func (c *Core) SuspectsRestore(tx *store.Tx) bool {
	return c.NowMS().Sub(c.SuspectedAt(tx)) < JournalLife
}

// storeTime is longer than a change of keys takes from being made to being stored.
const storeTime = 2 * time.Minute

// Undone reports whether the nodes lacked, at a time, a change of keys that was made so long before that only a
// restore explains it.
func (c *Core) Undone(tx *store.Tx, made, lackedAt unixms.Time) bool {
	return made < lackedAt && (made < c.SuspectedAt(tx) || lackedAt.Sub(made) > storeTime)
}
