package histories

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/retry"
)

// jobs maps each unfinished history to its next attempt. The key is the receiving device of an outgoing history,
// and otherwise the transfer ID.
type jobs map[[16]byte]func(context.Context, *worker) error

// worker is the state that the attempts of one history share.
type worker struct {
	advanced atomic.Bool   // the current attempt stored or received a new chunk
	patience time.Duration // how long a receiver waits for the next push
	started  bool          // a receiver has made an attempt
	toldFull bool          // the user knows that files wait for space
}

// Run sends and receives histories until ctx ends or the local store fails. Each history has its own worker, so
// one that is stuck delays no other.
func (c *Histories) Run(ctx context.Context) error {
	c.receivedAt.Store(int64(c.core.NowMS()))
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error {
		var running sync.Map
		for {
			added := c.added.Watch()
			all, err := c.unfinished()
			if err != nil {
				return err
			}
			for id := range all {
				if _, has := running.LoadOrStore(id, true); !has {
					g.Go(func() error {
						defer c.added.Fire() // the device may have got a new history meanwhile
						defer running.Delete(id)
						return c.work(ctx, id)
					})
				}
			}
			select {
			case <-added:
			case <-ctx.Done():
			}
			if ctx.Err() != nil {
				return ctx.Err()
			}
		}
	})
	return g.Wait()
}

func (c *Histories) unfinished() (jobs, error) {
	all := jobs{}
	return all, c.core.View(func(tx *store.Tx) error {
		return errors.Join(c.toSend(tx, all), c.toReceive(tx, all))
	})
}

// work makes attempts at one history until it is done. Errors: those of the store, ctx's.
func (c *Histories) work(ctx context.Context, id [16]byte) error {
	w := &worker{patience: firstPatience}
	for delay := time.Duration(0); ctx.Err() == nil; {
		added := c.added.Watch()
		all, err := c.unfinished()
		if err != nil || all[id] == nil {
			return err
		}
		err = all[id](ctx, w)
		var broken *core.StoreError
		if errors.As(err, &broken) {
			return broken.Cause
		}
		if w.advanced.Swap(false) {
			delay = 0
		}
		if err == nil {
			continue
		}
		c.core.Log.Debug("history waits", "error", err)
		// A full mailbox asks for a longer pause than its reader needs to empty it, so that is ignored.
		delay = retry.NextDelay(delay, nil)
		retry.Wait(ctx, added, delay)
	}
	return ctx.Err()
}
