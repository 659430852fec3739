package client

import (
	"context"
)

// SyncToHeads returns once everything that lay in the account's mailbox, and in those of its groups, when it
// was called is fetched, opened and applied. It needs Run.
func (c *Client) SyncToHeads(ctx context.Context) error {
	if err := c.core.WaitOnline(ctx); err != nil {
		return err
	}
	if err := c.in.Sync(ctx); err != nil {
		return err
	}
	if err := c.storeLostDataNow(ctx); err != nil {
		return err
	}
	if err := c.out.FailExpired(ctx, func(context.Context) error { return nil }); err != nil {
		return err
	}
	c.groups.ApplyHandovers(ctx)
	return c.groups.CatchUpAll(ctx)
}
