package client

import (
	"context"
	"errors"
	"math"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
)

// purgeAfter is the delay from a deletion to the purge of what is left of its message. It lets a second replica
// confirm a delivery first. The store empties its log within another 20 seconds, so that no file has the content
// after a minute.
const purgeAfter = 35 * time.Second

// purgeLoop purges the profile after messages are deleted. Close does so for the last ones, and the next Run
// after a crash.
func (c *Client) purgeLoop(ctx context.Context) error {
	c.shrink() // the disk may have lacked the room last time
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
	c.shrink()
	return c.core.UpdateLazy(func(tx *store.Tx, fx *core.Effects) error {
		store.MetaUnpurged.Set(tx, store.MetaUnpurged.Get(tx)-deletions)
		fx.Then(c.unindexed.Fire)
		return tx.Err()
	})
}

// shrink gives the space of deleted messages back to the disk. If that fails, new messages reuse it.
func (c *Client) shrink() {
	room := func() int64 {
		if free, _, known := c.files.Space(); known {
			return free
		}
		return math.MaxInt64
	}
	if err := c.profile.Shrink(room); err != nil {
		c.core.Log.Warn("store not shrunk", "error", err)
	}
}

// maxDeletionStep is the number of messages that one transaction deletes on a full disk.
const maxDeletionStep = 256

// clearing calls clear, which deletes a conversation's messages in one transaction. If the disk has no room for that, it first
// deletes most of them in steps that fit.
func (c *Client) clearing(peer ident.Peer, clear func() error) error {
	err := clear()
	if !core.IsDiskFull(err) {
		return err
	}
	// The clearing records the newest messages of a stranger, so they stay for it if they fit.
	for _, spared := range []int{envelope.MaxStrangers, 1} {
		if err = c.forgetInSteps(peer, spared); err == nil {
			err = clear()
		}
		if !core.IsDiskFull(err) {
			break
		}
	}
	if err != nil {
		return err
	}
	c.profile.MakeRoom()
	defer c.shrink()
	return c.files.Purge()
}

// forgetInSteps deletes a conversation's messages except the newest spared ones. It leaves the log empty.
func (c *Client) forgetInSteps(peer ident.Peer, spared int) error {
	for step := maxDeletionStep; ; {
		c.profile.MakeRoom()
		var deleted int64
		err := c.core.Update(func(tx *store.Tx, _ *core.Effects) error {
			deleted = tx.ForgetOldest(peer.String(), step, spared)
			return tx.Err()
		})
		if core.IsDiskFull(err) && step > 1 {
			step /= 2
		} else if err != nil || deleted == 0 {
			return err
		}
	}
}
