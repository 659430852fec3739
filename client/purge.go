package client

import (
	"context"
	"errors"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/retry"
)

// purgeAfter is the delay from a deletion to the purge of what is left of its message. It lets a second replica
// confirm a delivery first. The store empties its log within another 20 seconds, so that no file has the content
// after a minute.
const purgeAfter = 35 * time.Second

// purgeLoop purges the profile after messages are deleted. Close does so for the last ones, and the next Run
// after a crash.
func (c *Client) purgeLoop(ctx context.Context) error {
	for ctx.Err() == nil {
		if err := c.core.RetryWhileDiskFull(ctx, func() error { return c.purge(true) }); err != nil {
			return err
		}
		select {
		case <-c.profile.Erased():
			retry.Sleep(ctx, max(purgeAfter-c.convs.TakeOverdue(), 0))
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

// purge removes the deliveries and cached files of deleted messages, if there were deletions since it last did. It
// then has their neighbours indexed again.
func (c *Client) purge(running bool) error {
	deletions := core.Load(c.core, store.MetaUnpurged.Get)
	if deletions == 0 {
		return nil
	}
	if err := errors.Join(c.out.Purge(running), c.files.Purge()); err != nil {
		return err
	}
	return c.core.UpdateLazy(func(tx *store.Tx, fx *core.Effects) error {
		store.MetaUnpurged.Set(tx, store.MetaUnpurged.Get(tx)-deletions)
		fx.Then(c.unindexed.Fire)
		return tx.Err()
	})
}
