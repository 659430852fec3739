package groupchat

import (
	"context"
	"errors"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/stall"
)

var errBehind = fault.New(fault.Unavailable, "fetch group",
	"the cluster does not know the group's current keys, probably because it was restored from a backup: "+
		"messages stay queued until an admin comes online")

var errStuck = fault.New(fault.Unavailable, "fetch group", "%s", errOtherLog.Detail)

// catchUp waits until the group has applied everything that its swarm's leader had at the time of the call,
// or until the account is no longer a member. It needs Run.
func (c *Groups) catchUp(ctx context.Context, id ident.GroupID) error {
	c.kick(id)
	w := c.worker(id)
	if w == nil {
		return fault.New(fault.Unavailable, "fetch group", "the client is not running")
	}
	if err := w.reachHead(ctx, w.memberSubscription, len(memberNamespaces)); err != nil {
		return err
	}
	w.confirmer.TryConfirm(ctx)
	return w.caughtUp()
}

// tryCatchUp applies the group's log up to its head if the cluster can be reached.
func (c *Groups) tryCatchUp(ctx context.Context, id ident.GroupID) {
	ctx, stop := stall.WithTimeout(ctx, requestTimeout)
	defer stop()
	if c.core.WaitOnline(ctx) != nil {
		return
	}
	select {
	case <-c.started:
	case <-ctx.Done():
		return
	}
	c.kick(id)
	w := c.worker(id)
	if w == nil {
		return
	}
	if err := w.reachHead(ctx, w.memberSubscription, len(memberNamespaces)); err != nil {
		c.core.Log.Debug("group not fetched before a change", "error", err)
	}
}

// listsAny reports whether this device's state of a group has any of the accounts as a member.
func (c *Groups) listsAny(id ident.GroupID, accounts []ident.AccountID) (listed bool) {
	_ = c.core.View(func(tx *store.Tx) error { // the caller's next transaction reports a failure
		if g, err := c.get(tx, id); err == nil && g.state != nil {
			listed = slices.ContainsFunc(accounts, func(a ident.AccountID) bool { return g.state.Member(a) != nil })
		}
		return nil
	})
	return listed
}

// TryConfirm has a second replica confirm the group's latest envelopes, if one responds quickly.
func (c *Groups) TryConfirm(ctx context.Context, id ident.GroupID) {
	if w := c.worker(c.newest(id)); w != nil {
		w.confirmer.TryConfirm(ctx)
	}
}

// catchUpAsks waits until the requests to the admins that were stored before the call are applied. It does
// nothing unless the account is an admin.
func (c *Groups) catchUpAsks(ctx context.Context, id ident.GroupID) error {
	w := c.worker(id)
	if w == nil {
		return fault.New(fault.Unavailable, "fetch group", "the client is not running")
	}
	return w.reachHead(ctx, w.adminSubscription, len(adminNamespaces))
}

// stuckPatience lets the follow loop try other replicas after it has refused the log of one.
const stuckPatience = 2 * time.Second

// reachHead waits until plan's subscription has caught up with the swarm's leader, or has fewer than the
// given number of namespaces.
func (w *worker) reachHead(ctx context.Context, plan func(*store.Tx) (subscription, error),
	namespaces int) error {
	began := time.Now()
	for unknown := 0; ; {
		moved := w.c.Moved.Watch()
		p, err := w.subscription(plan)
		if err != nil || len(p.namespaces) < namespaces {
			return err
		}
		res, err := w.readLinearizable(ctx, p, p.namespaces, 1)
		switch {
		case err == nil && len(res.Envelopes) == 0:
			return nil
		case err == nil && p.cursor >= res.Envelopes[0].Seq:
			continue
		case errors.Is(err, fault.Denied), errors.Is(err, fault.NotFound): // one replica could lie
			if unknown++; unknown == logWitnesses {
				return errors.Join(errBehind, w.note(func(tx *store.Tx, fx *core.Effects, g *group) {
					w.c.warn(tx, fx, g, errBehind.Detail)
				}))
			}
			w.c.core.Net.Elsewhere(w.mailbox)
			continue
		case err != nil && !errors.Is(err, fault.Stale):
			return err
		}
		if w.stuck.Load() && time.Since(began) >= stuckPatience {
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

// CatchUpAll runs catchUp and catchUpAsks concurrently for all groups that current does not cover. current
// may be nil.
func (c *Groups) CatchUpAll(ctx context.Context, current Current) error {
	ids, err := c.living()
	if err != nil {
		return err
	}
	if c.deferred {
		c.kickEach(ids)
	}
	var g errgroup.Group // one group's failure must not cancel the others
	g.SetLimit(catchUpAtOnce(len(ids)))
	for _, id := range ids {
		g.Go(func() error {
			if w := c.worker(id); w != nil && current.covers(w) {
				w.confirmer.TryConfirm(ctx)
				return w.caughtUp()
			}
			err := c.catchUp(ctx, id)
			if err == nil {
				err = c.catchUpAsks(ctx, id)
			}
			if errors.Is(err, errBehind) || errors.Is(err, errStuck) {
				return nil // the group carries a warning; other conversations must not wait for it
			}
			return err
		})
	}
	return g.Wait()
}

// catchUpAtOnce returns how many of n groups are fetched at a time. One that shares no circuit may need a second.
func catchUpAtOnce(n int) int {
	if n > core.MaxUnshared {
		return 32
	}
	return 12
}
