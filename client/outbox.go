package client

import (
	"context"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/histories"
	"github.com/starling-swarm/starling/client/internal/store"
)

// idleRetry bounds the backoff of deliveries while a caller waits for them.
const idleRetry = 30 * time.Second

// Idle returns once all deliveries are acknowledged, all document changes are stored, no group change is
// pending, and the messages that other devices of the account lack are stored for them. It does not wait for the
// next round of quiet mode, or for an admin to admit this account to a group. It needs Run.
func (c *Client) Idle(ctx context.Context) error {
	if err := c.storeLostDataNow(ctx); err != nil {
		return err
	}
	if c.core.Keys.CheckActive("") == nil {
		if err := c.announceRecovery(ctx); err != nil {
			c.core.Log.Debug("contacts not told of the recovery", "error", err) // announceLoop tries again
		}
	}
	if err := c.joinInvitedGroups(ctx); err != nil {
		return err
	}
	if err := c.tellSteward(ctx); err != nil {
		c.core.Log.Debug("steward not told the pseudonym", "error", err) // the upkeep tries again
	}
	retries := time.NewTicker(idleRetry)
	defer retries.Stop()
	for {
		gone, moved := c.out.Removed.Watch(), c.groups.Moved.Watch()
		busy := 0
		err := c.core.View(func(tx *store.Tx) error {
			busy = tx.CountDeliveries(store.Held) + c.core.Docs(tx).Dirty() + c.groups.CountBusy(tx) + c.countDue(tx)
			busy += tx.CountUploadingNotes(c.core.Me) // without siblings, they have no delivery
			busy -= c.groups.CountAwaitingAdmission(tx) + c.out.CountAbsent(tx, store.Held)
			// What was queued in quiet mode waits for its round even if the mode has been turned off since.
			round := core.NextRound(c.core.NowMS())
			busy -= tx.CountDeliveries(round) - tx.CountDeliveries(round-1)
			return nil
		})
		if err != nil {
			return err
		}
		if busy == 0 {
			c.push.Flush(ctx)
			if online, _ := c.core.Link.Get(); online && c.core.Keys.CheckActive("") == nil {
				c.devices.TryPublishDayKeys(ctx)
			}
			return c.histories.WaitRepairs(ctx, histories.Outgoing)
		}
		select {
		case <-gone:
		case <-moved:
		case <-retries.C:
			c.out.KickAll()
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// Unsent returns the number of messages written on this device that the cluster has not stored yet.
func (c *Client) Unsent(ctx context.Context) (n int, err error) {
	if err := ctx.Err(); err != nil {
		return 0, err
	}
	err = c.core.View(func(tx *store.Tx) error {
		n = tx.CountUnsent(c.core.Me)
		return tx.Err()
	})
	return n, err
}
