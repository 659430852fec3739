package core

import (
	"github.com/starling-swarm/starling/client/internal/grind"
	"github.com/starling-swarm/starling/client/internal/store"
)

// View runs f in a read-only transaction, serialized with Update. Errors: those of f; Corrupt and Internal of
// the store.
func (c *Core) View(f func(*store.Tx) error) error {
	return c.inTurn(c.cfg.Store.View, func(tx *store.Tx) error {
		if err := c.resetStaleCaches(tx); err != nil {
			return err
		}
		err := f(tx)
		c.stale = tx.Err() != nil // a row that was not read may have been cached as absent
		return err
	})
}

// Update runs f in a transaction that is durable on return, and then releases its Effects. If it fails,
// in-memory caches are discarded.
//
// Errors: those of f; Limited (the disk is full), Corrupt, Internal of the store.
func (c *Core) Update(f func(*store.Tx, *Effects) error) error {
	return c.transact(c.cfg.Store.Update, f)
}

// UpdateLazy is Update for data that can be refetched from the cluster: see store.DB.UpdateLazy.
func (c *Core) UpdateLazy(f func(*store.Tx, *Effects) error) error {
	return c.transact(c.cfg.Store.UpdateLazy, f)
}

func (c *Core) transact(run func(func(*store.Tx) error) error, f func(*store.Tx, *Effects) error) error {
	var fx *Effects
	logged, wrote := false, false
	err := c.inTurn(run, func(tx *store.Tx) error {
		if err := c.resetStaleCaches(tx); err != nil {
			return err
		}
		c.stale = true
		tx.OnCommit(func() {
			c.stale = false
			wrote = tx.Wrote()
		})
		fx, c.toShare = &Effects{Now: c.Net.Now()}, false
		if err := f(tx, fx); err != nil {
			return err
		}
		if c.toShare {
			fx.Kick(c.Me)
		}
		logged = logEvents(tx, fx)
		tx.OnCommit(c.Hooks.Render(tx, fx.events))
		return tx.Err()
	})
	if err == errRepeat {
		return c.transact(run, f)
	}
	if err != nil || wrote { // a transaction that changes nothing succeeds on a full disk too
		c.noteDisk(err)
	}
	if err != nil {
		return err
	}
	for _, peer := range fx.kicks {
		c.Hooks.Kick(peer)
	}
	for _, then := range fx.after {
		then()
	}
	if logged {
		c.Logged.Fire()
	}
	return nil
}

// inTurn runs a transaction. In a browser it first waits at the gate, where the user's work comes first.
func (c *Core) inTurn(run func(func(*store.Tx) error) error, f func(*store.Tx) error) error {
	c.transactions.Add(1)
	defer c.transactions.Add(-1)
	if grind.OneThread {
		c.gate.Lock()
		defer c.gate.Unlock()
	}
	return run(f)
}

// Prioritize lets the caller's transactions overtake those that wait, until it calls end: see grind.Gate.
func (c *Core) Prioritize() (end func()) {
	if !grind.OneThread {
		return func() {}
	}
	return c.gate.Prioritize()
}

// resetStaleCaches resets the caches if the previous transaction failed. Every transaction begins with it: a reset
// right after the failure would come too late for one that is already waiting for the store.
func (c *Core) resetStaleCaches(tx *store.Tx) error {
	if !c.stale {
		return nil
	}
	for _, forget := range c.Hooks.Rollback {
		forget()
	}
	if c.Keys != nil { // documents exist only with keys
		if err := c.readDocuments(tx); err != nil {
			return err
		}
	}
	c.stale = false
	return nil
}

// announceChange returns the result of change, and publishes e if it is true. The events of concurrent changes keep
// their order, so that the last one describes the current state.
func (c *Core) announceChange(change func() bool, e Event) bool {
	c.announcing.Lock()
	defer c.announcing.Unlock()
	changed := change()
	if changed {
		c.Announce(e)
	}
	return changed
}

// Announce publishes events outside a transaction.
func (c *Core) Announce(facts ...Event) {
	fx := Effects{Now: c.Net.Now()}
	fx.Emit(facts...)
	c.View(func(tx *store.Tx) error {
		publish := c.Hooks.Render(tx, fx.events)
		if tx.Err() == nil {
			publish()
		}
		return nil
	})
}

// Load returns the result of get in a transaction of its own, or the zero value if the store is closed or damaged.
func Load[T any](c *Core, get func(*store.Tx) T) (value T) {
	_ = c.View(func(tx *store.Tx) error { // a store that fails ends Run
		value = get(tx)
		return nil
	})
	return value
}
