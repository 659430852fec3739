package core

import (
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/unixms"
)

// A restored or continued cluster lets a removed device write to the account's mailbox until its removal is stored again. The
// other devices disown whatever was stored meanwhile under keys that it has. That includes the writes of an honest device that
// had missed the removal, which therefore repeats them.

// UndoneRemovals returns the removals of devices that a restore may have undone.
func (c *Core) UndoneRemovals(tx *store.Tx) (undone account.Removals) {
	if restored := c.RestoreTime(tx); restored != 0 {
		c.Keys.Read(func(s *account.State) { undone = s.RemovalsBefore(restored) })
	}
	return undone
}

// Disowns reports whether a document or copy may be from a device that had been removed when it was stored. Call it outside a
// transaction.
func (c *Core) Disowns(blob []byte, storedAt unixms.Time) (disowns bool) {
	_ = c.View(func(tx *store.Tx) error { // the caller's next transaction reports a failure
		disowns = c.UndoneRemovals(tx).DisownBlob(blob, storedAt)
		return nil
	})
	return disowns
}
