package client

import (
	"context"
	"errors"
	"math"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// purgeAfter is the delay from a deletion to the purge of what is left of its message. It lets a second replica
// confirm a delivery first. The store empties its log within another 20 seconds, so that no file has the content
// after a minute.
const purgeAfter = 35 * time.Second

// purging is the state of the job that purges the profile after messages are deleted. Close does so for the last ones, and the
// next Run after a crash.
type purging struct {
	begun atomic.Bool  // the job has run
	due   atomic.Int64 // in Unix milliseconds; 0: no deletion is known
}

// purgeDue returns when purgeDeleted is to run.
func (c *Client) purgeDue(tx *store.Tx) (unixms.Time, bool) {
	if !c.purging.begun.Load() {
		return 0, true
	}
	if store.MetaUnpurged.Get(tx) == 0 {
		return 0, false
	}
	if c.purging.due.Load() == 0 {
		c.purging.due.Store(int64(c.core.NowMS().Add(purgeAfter - c.convs.TakeOverdue())))
	}
	// A clock that is set back must not postpone it.
	return min(unixms.Time(c.purging.due.Load()), c.core.NowMS().Add(purgeAfter)), true
}

func (c *Client) purgeDeleted(context.Context) error {
	if !c.purging.begun.Swap(true) {
		c.shrink() // the disk may have lacked the room last time
	}
	defer c.purging.due.Store(0)
	if err := c.purge(true); err != nil {
		return core.WrapStoreError(err)
	}
	return nil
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
