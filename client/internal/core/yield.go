package core

import (
	"time"

	"github.com/starling-swarm/starling/client/internal/grind"
	"github.com/starling-swarm/starling/client/internal/store"
)

// Yield lets a browser, which runs the client in one thread, draw the page and answer the user. Call it between the
// transactions of long work. Elsewhere it does nothing.
func Yield() { grind.Yield() }

// minImport is the time for which a transaction of an import goes on while others wait. Its last step and its commit follow.
const minImport = 100 * time.Millisecond

// StepsUntilAwaited calls step with the indexes from 0 up to n, in one transaction, and returns how many it has run. It stops
// early, but after at least one, if other work needs the store. Each commit writes most pages of the indexes by message ID
// again, so an import makes as few as it can.
func StepsUntilAwaited(tx *store.Tx, n int, step func(i int) error) (done int, err error) {
	if n > 1 {
		tx.Bulk()
	}
	began := time.Now()
	for done < n {
		if err := step(done); err != nil {
			return 0, err
		}
		done++
		Yield()
		if tx.Awaited() && time.Since(began) >= minImport {
			break
		}
	}
	return done, tx.Err()
}
