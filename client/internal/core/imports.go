package core

import (
	"time"

	"github.com/starling-swarm/starling/client/internal/store"
)

// minImport is the time for which a transaction of an import goes on while others wait. Its last step and its commit follow.
const minImport = 100 * time.Millisecond

// StepsUntilAwaited calls step with the indexes from 0 up to n, in one transaction, and returns how many it has run. It stops
// early, but after at least one, if other work needs the store. Each commit writes most pages of the indexes by message ID
// again, so an import makes as few as it can.
func (c *Core) StepsUntilAwaited(tx *store.Tx, n int, step func(i int) error) (done int, err error) {
	if n > 1 {
		tx.Bulk()
	}
	began := time.Now()
	for done < n {
		if err := step(done); err != nil {
			return 0, err
		}
		done++
		c.Tunables.Yield() // in a browser, others could not even begin to wait
		if awaited := c.transactions.Load() > 1; awaited && time.Since(began) >= minImport {
			break
		}
	}
	return done, tx.Err()
}
