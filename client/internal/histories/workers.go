package histories

import (
	"context"
	"encoding/hex"
	"errors"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/client/internal/jobs"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/retry"
)

// attempts maps each unfinished history to its next attempt. The key is the receiving device of an outgoing history,
// and otherwise the transfer ID.
type attempts map[[16]byte]func(context.Context, *worker) error

// worker is the state that the attempts of one history share.
type worker struct {
	advanced atomic.Bool   // the current attempt stored or received a new chunk
	patience time.Duration // how long a receiver waits for the next push
	started  bool          // a receiver has made an attempt
	toldFull bool          // the user knows that files wait for space
}

// Unfinished returns the keys of the histories that Transfer has to send or receive. Commands wait only for outgoing ones.
func (c *Histories) Unfinished(tx *store.Tx) map[string]bool {
	all, err := c.unfinished(tx)
	if err != nil {
		c.core.Log.Error("history not resumed", "error", err)
	}
	keys := map[string]bool{}
	for id := range all {
		keys[hex.EncodeToString(id[:])] = false
	}
	// An outgoing history advances with each command, unless its mailbox is full or out of reach.
	for _, h := range tx.HistoriesOut() {
		if _, stuck := c.stuck.Load(h.Device); !stuck && all[h.Device] != nil {
			keys[hex.EncodeToString(h.Device[:])] = true
		}
	}
	return keys
}

func (c *Histories) unfinished(tx *store.Tx) (attempts, error) {
	all := attempts{}
	return all, errors.Join(c.toSend(tx, all), c.toReceive(tx, all))
}

// Transfer works on the history with one of the keys of Unfinished until it is done, or an attempt fails.
func (c *Histories) Transfer(ctx context.Context, key string) error {
	var id [16]byte
	if _, err := hex.Decode(id[:], []byte(key)); err != nil {
		return err
	}
	known, _ := c.workers.LoadOrStore(id, &worker{patience: firstPatience})
	w := known.(*worker)
	for ctx.Err() == nil {
		var all attempts
		if err := c.core.View(func(tx *store.Tx) (err error) {
			all, err = c.unfinished(tx)
			return err
		}); err != nil {
			return storeFailure(err)
		}
		if all[id] == nil {
			c.workers.Delete(id)
			return nil
		}
		if err := all[id](ctx, w); err != nil {
			return w.failure(err)
		}
	}
	return ctx.Err()
}

// failure returns the result of Transfer for an attempt that has failed.
func (w *worker) failure(err error) error {
	if _, asked := retry.Pause(err); asked { // a full mailbox asks for a longer pause than its reader needs to empty it
		err = fault.New(fault.Unavailable, "", "%v", err)
	}
	if w.advanced.Swap(false) {
		return jobs.AfterProgress(err)
	}
	return err
}
