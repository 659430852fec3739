package devices

import (
	"context"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/unixms"
)

// tombLife is the age at which devicesync.Replica.Collect drops a tombstone.
const tombLife = 45 * core.Day

// CollectTombstones drops the tombstones of the shared documents that no device can still lack. Their age counts only
// up to the time that all devices have fetched. A device that returns may store a removal of any age, so the others
// must also have fetched since.
func (c *Manager) CollectTombstones(context.Context) error {
	acked := core.Load(c.core, c.ackedTime)
	if acked.IsZero() {
		return nil
	}
	return c.core.UpdateLazy(func(tx *store.Tx, fx *core.Effects) error {
		upTo, after := metaCollectUpTo.Get(tx), metaCollectAfter.Get(tx)
		now := unixms.Of(fx.Now)
		if unixms.Of(acked) <= after && after <= now {
			return tx.Err()
		}
		metaCollectUpTo.Set(tx, unixms.Of(acked))
		metaCollectAfter.Set(tx, now)
		c.core.Docs(tx).Collect(min(upTo, unixms.Of(acked)).Add(-max(c.core.Memory()-tombLife, 0)))
		return c.core.SaveDocuments(tx)
	})
}
