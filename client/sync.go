package client

import (
	"context"
	"sync"

	"github.com/starling-swarm/starling/client/internal/groupchat"
	"github.com/starling-swarm/starling/client/internal/histories"
)

// SyncToHeads fetches and applies everything that the mailboxes of the account and its groups held when it
// was called, including the messages that other devices of the account have sent to fill its gaps. It needs Run.
func (c *Client) SyncToHeads(ctx context.Context) error {
	if err := c.syncMailboxes(ctx); err != nil {
		return err
	}
	if err := c.histories.WaitRepairs(ctx, histories.Incoming); err != nil {
		return err
	}
	return c.histories.Reconcile(ctx)
}

// syncMailboxes is SyncToHeads without the comparison of conversations.
func (c *Client) syncMailboxes(ctx context.Context) error {
	c.core.WarmSync()
	if err := c.core.WaitOnline(ctx); err != nil {
		return err
	}
	var current groupchat.Current
	var beside sync.WaitGroup
	defer beside.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	beside.Go(func() { current = c.groups.FindCurrent(ctx) })
	if err := c.in.Sync(ctx); err != nil {
		return err
	}
	if err := c.in.NoteOnline(ctx); err != nil {
		return err
	}
	if err := c.storeLostDataNow(ctx); err != nil {
		return err
	}
	if err := c.out.FailExpired(ctx, func(context.Context) error { return nil }); err != nil {
		return err
	}
	c.names.CatchUp(ctx)
	c.groups.ApplyHandovers(ctx)
	beside.Wait()
	return c.groups.CatchUpAll(ctx, current)
}
