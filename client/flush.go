package client

import (
	"context"
	"errors"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/histories"
	"github.com/starling-swarm/starling/client/internal/jobs"
	"github.com/starling-swarm/starling/client/internal/store"
)

// idleRetry bounds the backoff of deliveries while a caller waits for them.
const idleRetry = 30 * time.Second

// maxUpkeep limits one wait for background jobs that are making progress. The next run goes on with them.
const maxUpkeep = time.Minute

// Idle returns once all deliveries are acknowledged, all document changes are stored, no group change is pending, and the
// messages that other devices of the account lack are stored for them. It also waits for the background work that Flush does.
// It does not wait for the next round of quiet mode, or for an admin to admit this account to a group. It waits for a minute
// for a group's keys from the account's other devices. It needs Run.
func (c *Client) Idle(ctx context.Context) error {
	// Jobs queue deliveries, and a delivery can make a job due.
	for range 2 {
		c.settleJobs(ctx)
		if err := c.awaitPending(ctx); err != nil {
			return err
		}
	}
	return c.histories.WaitRepairs(ctx, histories.Outgoing)
}

// awaitPending returns once countPending is 0. An outage does not end it.
func (c *Client) awaitPending(ctx context.Context) error {
	for {
		limited, stop := context.WithTimeout(ctx, idleRetry)
		err := c.awaitNone(limited, c.countPending, func() error { return nil })
		stop()
		if ctx.Err() != nil || !errors.Is(err, context.DeadlineExceeded) {
			return err
		}
		c.out.KickAll()
	}
}

// Flush is [Client.FlushChanges], and then waits for the due work of [Client.Maintain], except histories and the backup. That
// work never makes it fail, but can use up ctx.
func (c *Client) Flush(ctx context.Context) error {
	if err := c.FlushChanges(ctx); err != nil {
		return err
	}
	c.finishJobs(ctx)
	return nil
}

// FlushChanges returns once all due messages, document changes and group changes are stored. Copies and receipts that are
// deliberately delayed may remain, and so may messages for accounts and groups that have yet to come to a continued cluster.
// Errors: as for FlushDocuments.
func (c *Client) FlushChanges(ctx context.Context) error {
	if err := c.core.WaitOnline(ctx); err != nil {
		return err
	}
	return c.awaitNone(ctx, c.countChanges, c.outage)
}

// FlushDocuments returns once all document changes are stored. It needs Run. Errors: Unavailable as soon as the cluster
// is found unreachable; ctx's.
func (c *Client) FlushDocuments(ctx context.Context) error {
	if err := c.core.WaitOnline(ctx); err != nil {
		return err
	}
	return c.docs.Flush(ctx)
}

// Maintain waits for the background work that is due, such as erasing and changing keys, and for the messages that it has queued.
// Histories and the backup, which can take hours, get a few seconds. A program that runs only for moments must call it, Flush or
// Idle before it ends. It returns at once if nothing is due, and gives up on work that fails or stands still; [SyncStatus] lists
// that. The next Run does the rest. It needs Run.
func (c *Client) Maintain(ctx context.Context) {
	c.finishJobs(ctx)
	ctx, stop := context.WithTimeout(ctx, spareTime)
	defer stop()
	c.jobs.Settle(ctx, jobs.Spare)
}

// finishJobs waits for the due jobs, and briefly for the deliveries and changes of groups if a job may have queued one.
func (c *Client) finishJobs(ctx context.Context) {
	c.settleJobs(ctx)
	if !c.jobs.Worked() && core.Load(c.core, c.groups.CountRoutine) == 0 {
		return
	}
	ctx, stop := context.WithTimeout(ctx, spareTime)
	defer stop()
	_ = c.awaitNone(ctx, c.countDeliverable, c.outage) // they stay queued
}

// spareTime limits a wait for what the next run can do as well.
const spareTime = 6 * time.Second

func (c *Client) settleJobs(ctx context.Context) {
	ctx, stop := context.WithTimeout(ctx, maxUpkeep)
	defer stop()
	c.jobs.Settle(ctx, jobs.Exit)
}

// outage returns the reason if the cluster is known to be unreachable.
func (c *Client) outage() error {
	_, cause := c.core.Link.Get()
	return cause
}

// awaitNone returns once count is 0, or obstacle returns an error.
func (c *Client) awaitNone(ctx context.Context, count func(*store.Tx) int, obstacle func() error) error {
	for {
		gone, moved := c.out.Removed.Watch(), c.groups.Moved.Watch()
		finished, link := c.jobs.Finished.Watch(), c.core.Link.Changed.Watch()
		left := 0
		err := c.core.View(func(tx *store.Tx) error {
			left = count(tx)
			return nil
		})
		if err != nil || left <= 0 {
			return err
		}
		if err := obstacle(); err != nil {
			return err
		}
		select {
		case <-gone:
		case <-moved:
		case <-finished:
		case <-link:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// countPending counts what Idle waits for.
func (c *Client) countPending(tx *store.Tx) int {
	n := tx.CountDeliveries(store.Held) + c.countUnstored(tx) + c.countDue(tx)
	n += tx.CountUploadingNotes(c.core.Me) // without siblings, they have no delivery
	n -= c.groups.CountAwaitingAdmission(tx) + c.out.CountAbsent(tx, store.Held)
	// What was queued in quiet mode waits for its round even if the mode has been turned off since.
	round := core.NextRound(c.core.NowMS())
	return n - (tx.CountDeliveries(round) - tx.CountDeliveries(round-1))
}

// countDeliverable counts the due deliveries, and the other changes that are not stored.
func (c *Client) countDeliverable(tx *store.Tx) int {
	return c.countDueDeliveries(tx) + c.countUnstored(tx)
}

// countChanges is countDeliverable without the work of jobs, for which no command may fail: reports to the other devices, and
// the weekly keys of groups.
func (c *Client) countChanges(tx *store.Tx) int {
	n := c.countDueDeliveries(tx)
	for _, kind := range []store.DeliveryKind{store.DeliveryFetched, store.DeliverySummary} {
		for _, d := range tx.DeliveriesTo(c.core.Me.Key(), kind) {
			if d.Due <= c.core.NowMS() {
				n--
			}
		}
	}
	return max(n, 0) + c.countUnstored(tx) - c.groups.CountRoutine(tx)
}

func (c *Client) countDueDeliveries(tx *store.Tx) int {
	now := c.core.NowMS()
	n := tx.CountDeliveries(now) - c.out.CountAbsent(tx, now)
	if c.core.ContinuedAt() != 0 {
		n -= c.groups.CountAwaitingAdmission(tx)
	}
	return max(n, 0)
}

// countUnstored counts the changes of documents and groups that are not stored, and a loss of the cluster that is not made good.
func (c *Client) countUnstored(tx *store.Tx) int {
	n := c.core.Docs(tx).Dirty() + c.groups.CountBusy(tx)
	if core.MetaRestore.Get(tx) == restoreAll {
		n++
	}
	return n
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
