package client

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat"
	"github.com/starling-swarm/starling/client/internal/histories"
	"github.com/starling-swarm/starling/client/internal/jobs"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/ident"
)

// DeferGroups makes Run follow only the groups in which this device has something to do, which saves a short-lived
// program the traffic of the others. A message to a group, a change of it, or [Client.SyncToHeads] ends that for the
// groups concerned. Call it before Run.
func (c *Client) DeferGroups() { c.groups.Defer() }

// DeferOtherGroups is DeferGroups for a program that reads or changes only the conversation with peer, which Run then follows.
// The deferral ends once any group was last fetched two hours ago, so that no message expires unfetched; if that is so already,
// it does nothing and returns false. Call it before Run.
func (c *Client) DeferOtherGroups(peer ident.Peer) bool {
	return core.Load(c.core, func(tx *store.Tx) bool { return c.groups.DeferOthers(tx, peer) })
}

// SyncFollowed is like SyncToHeads, but leaves out the groups that are deferred. The conversation with a stranger can then
// lack calls, because the members of all groups decide which of them are shown.
func (c *Client) SyncFollowed(ctx context.Context) error {
	if err := c.fetchAll(ctx, c.groups.CatchUpFollowed); err != nil { // not syncWith: a job must not take it for a full fetch
		return err
	}
	return c.completeRead(ctx, c.histories.SyncAndReconcile)
}

// SyncToHeads fetches and applies everything that the mailboxes of the account and its groups held when it
// was called, including the messages that other devices of the account have sent to fill its gaps. It needs Run.
func (c *Client) SyncToHeads(ctx context.Context) error {
	if err := c.syncWith(ctx, c.groups.CatchUpAll); err != nil {
		return err
	}
	c.calls.GroupsCaughtUp()
	return c.completeRead(ctx, c.histories.Reconcile)
}

// completeRead follows a fetch. It waits for the work that changes what a read shows.
func (c *Client) completeRead(ctx context.Context, reconcile func(context.Context) error) error {
	if err := c.histories.WaitRepairs(ctx, histories.Incoming); err != nil {
		return err
	}
	if err := reconcile(ctx); err != nil {
		return err
	}
	limit := readPatience
	if deadline, ok := ctx.Deadline(); ok { // the caller may need the rest
		limit = min(limit, time.Until(deadline)/2)
	}
	limited, stop := context.WithTimeout(ctx, limit)
	defer stop()
	c.jobs.Settle(limited, jobs.Read)
	return nil
}

// readPatience limits the wait for the jobs that complete what a read shows.
const readPatience = 5 * time.Second

// groupPatience is the timeout for fetching groups before an operation of the account. It is below jobs.Patience, so that a
// command outlasts it.
const groupPatience = 10 * time.Second

// syncMailboxes applies the account's mailbox and those of its groups before an operation of the account. Other
// members control the groups, so none of them may make it fail.
func (c *Client) syncMailboxes(ctx context.Context) error {
	return c.syncWith(ctx, func(ctx context.Context, current groupchat.Current) error {
		within, stop := context.WithTimeout(ctx, groupPatience)
		defer stop()
		if err := c.groups.CatchUpAll(within, current); err != nil {
			c.core.Log.Debug("groups not fetched", "error", err)
		}
		return ctx.Err()
	})
}

// syncWith applies the account's mailbox, and then calls catchUp for the groups.
func (c *Client) syncWith(ctx context.Context, catchUp func(context.Context, groupchat.Current) error) error {
	return c.syncs.Do(ctx, func(ctx context.Context) error { return c.fetchAll(ctx, catchUp) })
}

func (c *Client) fetchAll(ctx context.Context, catchUp func(context.Context, groupchat.Current) error) error {
	c.core.WarmSync()
	var current groupchat.Current
	var beside sync.WaitGroup
	defer beside.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	// The read of the head travels with the circuit, while only the subscription tells that the cluster is unreachable.
	synced := make(chan error, 1)
	beside.Go(func() {
		select {
		case <-c.running:
			synced <- c.in.Sync(ctx)
		case <-ctx.Done():
			synced <- ctx.Err()
		}
	})
	if err := c.core.WaitOnline(ctx); err != nil {
		return err
	}
	beside.Go(func() {
		within, stop := context.WithTimeout(ctx, groupPatience)
		defer stop()
		current = c.groups.FindCurrent(within)
	})
	if err := <-synced; err != nil {
		return err
	}
	if err := c.completeOwn(ctx); err != nil {
		return err
	}
	c.groups.ApplyHandovers(ctx)
	beside.Wait()
	return catchUp(ctx, current)
}

// syncOwn applies the account's mailbox.
func (c *Client) syncOwn(ctx context.Context) error {
	c.core.WarmSync()
	if err := c.in.Sync(ctx); err != nil {
		return err
	}
	return c.completeOwn(ctx)
}

// completeOwn follows a sync of the account's mailbox. Its callers build on what the cluster holds, so they fail if that lacks
// this device's keys or commits.
func (c *Client) completeOwn(ctx context.Context) error {
	if err := c.storeLostData(ctx); !errors.Is(err, errGroupsWait) {
		return err
	}
	return nil
}
