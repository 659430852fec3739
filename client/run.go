package client

import (
	"context"
	"errors"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/profile"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/fault"
)

// Run connects to the cluster and owns every goroutine until ctx ends or the local store fails. It returns
// nil when ctx ended. A Client runs once.
func (c *Client) Run(ctx context.Context) error {
	if c.ran.Swap(true) {
		return fault.New(fault.Exists, "run client", "a client runs once: open the profile again")
	}
	err := c.core.RetryWhileDiskFull(ctx, func() error {
		if err := errors.Join(c.core.FinishAdoption(), c.abandonInvitations()); err != nil {
			return err
		}
		if err := c.devices.ReportRecovery(); err != nil {
			return err
		}
		return c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
			if profile.MetaAccount.Get(tx) == nil { // the profile was created by an earlier version
				profile.MetaAccount.Set(tx, c.core.Me[:])
			}
			c.devices.RecordChanges(tx, fx, nil)
			return nil
		})
	})
	if err != nil {
		return runEnded(err)
	}
	c.core.Advance()
	c.core.ScheduleRestoreCheck()
	c.core.EnableFencing()
	c.calls.Resume()
	c.histories.Resume()
	c.lastMessage.Store(int64(c.core.NowMS()))
	close(c.running)
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error {
		select {
		case <-c.profile.Damaged():
			return c.profile.Damage()
		case <-ctx.Done():
			return nil
		}
	})
	g.Go(func() error { return c.core.Net.Run(ctx) })
	g.Go(func() error { return c.core.RunFencing(ctx) })
	g.Go(func() error { return c.in.Run(ctx) })
	g.Go(func() error { return c.out.Run(ctx) })
	g.Go(func() error { return c.jobs.Run(ctx) })
	g.Go(func() error { return c.groups.Run(ctx) })
	g.Go(func() error { return c.files.RunQueue(ctx) })
	g.Go(func() error { return c.calls.Run(ctx) })
	g.Go(func() error { return c.push.Run(ctx) })
	err = g.Wait()
	c.convs.ExpireAtExit()
	_ = c.core.SaveLastTime() // without it, the next start has an earlier time
	c.core.Link.Reset()
	return runEnded(err)
}

// StayOffline declares that the program does not call Run for now, so that no call waits for it. A change of a group then
// returns once it is queued, as a message does; see [Group.Pending]. Calls that need the cluster's answer fail with
// Unavailable. Call resume before Run.
func (c *Client) StayOffline() (resume func()) {
	c.core.Link.Fail(core.ErrOffline)
	return c.core.Link.Reset
}

// runEnded returns Run's result for err: nil if the context ended.
func runEnded(err error) error {
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return nil
	}
	return err
}
