package member

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/stall"
)

var errBehind = fault.New(fault.Unavailable, "fetch group",
	reason.TextGroupKeysUnknown+", probably because it was restored from a backup: "+
		"messages stay queued until the group is repaired").Because(reason.GroupKeysUnknown)

var errStuck = fault.New(fault.Unavailable, "fetch group", "%s", ErrOtherLog.Detail).Because(reason.GroupForked)

// IsUnreadable reports whether an error of CatchUp means that the nodes lack the group's log, or have another one. The
// group then carries a warning.
func IsUnreadable(err error) bool { return errors.Is(err, errBehind) || errors.Is(err, errStuck) }

// CatchUp waits until the group has applied everything that its swarm's leader had at the time of the call,
// or until the account is no longer a member. It needs Run.
func (c *Engine) CatchUp(ctx context.Context, id ident.GroupID) error {
	box, err := c.AwaitWorker(ctx, id)
	if err != nil {
		return err
	}
	if err := box.reachHead(ctx, box.MemberSubscription, len(Namespaces)); err != nil {
		return err
	}
	box.Confirmer.TryConfirm(ctx)
	return box.caughtUp()
}

// TryCatchUp applies the group's log up to its head if the cluster can be reached.
func (c *Engine) TryCatchUp(ctx context.Context, id ident.GroupID) {
	ctx, stop := stall.WithTimeout(ctx, RequestTimeout)
	defer stop()
	if c.Core.WaitOnline(ctx) != nil {
		return
	}
	box, err := c.AwaitWorker(ctx, id)
	if err == nil {
		err = box.reachHead(ctx, box.MemberSubscription, len(Namespaces))
	}
	if err != nil {
		c.Core.Log.Debug("group not fetched before a change", "error", err)
	}
}

// TryConfirm has a second replica confirm the group's latest envelopes, if one responds quickly.
func (c *Engine) TryConfirm(ctx context.Context, id ident.GroupID) {
	if box := c.Running(c.Resolve(id)); box != nil {
		box.Confirmer.TryConfirm(ctx)
	}
}

// stuckPatience lets the follow loop try other replicas after it has refused the log of one.
const stuckPatience = 2 * time.Second

// reachHead waits until plan's subscription has caught up with the swarm's leader, or has fewer than the
// given number of namespaces.
func (box *Mailbox) reachHead(ctx context.Context, plan func(*store.Tx) (Subscription, error),
	namespaces int) error {
	began := time.Now()
	last := envelope.Seq(math.MaxUint64) // the leader's last envelope, once it is known
	for unknown := 0; ; {
		moved := box.c.Moved.Watch()
		p, err := box.Plan(plan)
		if err != nil || len(p.Namespaces) < namespaces || p.Cursor >= last {
			return err
		}
		res, err := box.ReadLinearizable(ctx, p, p.Namespaces, 1)
		if err == nil && len(res.Envelopes) > 0 && !res.More {
			last = res.Envelopes[0].Seq
		}
		switch {
		case err == nil && len(res.Envelopes) == 0:
			return nil
		case err == nil && p.Cursor >= res.Envelopes[0].Seq:
			continue
		case errors.Is(err, fault.Denied), errors.Is(err, fault.NotFound): // one replica could lie
			if unknown++; unknown == LogWitnesses {
				return errors.Join(errBehind, box.Update(func(tx *store.Tx, fx *core.Effects, g *Group) {
					box.c.Warn(tx, fx, g, errBehind.Detail)
				}))
			}
			box.c.Core.Net.Elsewhere(box.ID)
			continue
		case err != nil && !errors.Is(err, fault.Stale):
			return err
		}
		if box.Stuck.Load() && time.Since(began) >= stuckPatience {
			return errStuck
		}
		// The follow loops apply the new envelopes or find the next key.
		select {
		case <-moved:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// CatchUpAll runs CatchUp and CatchUpAsks concurrently for all groups that current does not cover. current
// may be nil.
func (c *Engine) CatchUpAll(ctx context.Context, current Current) error {
	ids, err := c.living()
	if err != nil {
		return err
	}
	if c.deferred {
		c.kickEach(ids)
	}
	return c.catchUpEach(ctx, ids, current)
}

// CatchUpFollowed is like CatchUpAll, but leaves out the groups that are still deferred.
func (c *Engine) CatchUpFollowed(ctx context.Context, current Current) error {
	select {
	case <-c.started:
	case <-ctx.Done():
		return ctx.Err()
	}
	ids, err := c.living()
	if err != nil {
		return err
	}
	ids = slices.DeleteFunc(ids, func(id ident.GroupID) bool { return c.Running(id) == nil })
	return c.catchUpEach(ctx, ids, current)
}

func (c *Engine) catchUpEach(ctx context.Context, ids []ident.GroupID, current Current) error {
	var g errgroup.Group // one group's failure must not cancel the others
	g.SetLimit(catchUpAtOnce(len(ids)))
	for _, id := range ids {
		g.Go(func() error {
			if box := c.Running(id); box != nil && current.covers(box) {
				box.Confirmer.TryConfirm(ctx)
				return box.caughtUp()
			}
			err := c.CatchUp(ctx, id)
			if err == nil {
				err = c.CatchUpAsks(ctx, id)
			}
			if IsUnreadable(err) {
				return nil // other conversations must not wait for it
			}
			return err
		})
	}
	if err := g.Wait(); err != nil {
		return err
	}
	c.Inbox.AwaitVerified(ctx) // the mail of new members
	return nil
}

// catchUpAtOnce returns how many of n groups are fetched at a time. One that shares no circuit may need a second.
func catchUpAtOnce(n int) int {
	if n > core.MaxUnshared {
		return 32
	}
	return 12
}

// CatchUpAsks waits until the requests to the admins that were stored before the call are applied. It does
// nothing unless the account is an admin.
func (c *Engine) CatchUpAsks(ctx context.Context, id ident.GroupID) error {
	box, err := c.AwaitWorker(ctx, id)
	if err != nil {
		return err
	}
	return box.reachHead(ctx, box.AdminSubscription, len(adminNamespaces))
}
