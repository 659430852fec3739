package member

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/lease"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/retry"
)

// Namespaces lists the namespaces that a member follows, the log first.
var Namespaces = []envelope.Namespace{envelope.GroupLog, envelope.GroupMail, envelope.GroupNotice}

// Subscription is a subscription to a group's mailbox.
type Subscription struct {
	Namespaces []envelope.Namespace // none: nothing to follow
	Key        private.Key          // seed
	Cursor     envelope.Seq
	Early      bool // it began before the account was a member
}

func (p Subscription) same(q Subscription) bool {
	return p.Key.Equal(q.Key) && slices.Equal(p.Namespaces, q.Namespaces)
}

// MemberSubscription returns the follow loop's subscription: all member namespaces from the cursor or, while
// the account awaits admission, the log from its first commit.
func (box *Mailbox) MemberSubscription(tx *store.Tx) (p Subscription, err error) {
	g, err := box.c.Get(tx, box.Group)
	if err != nil {
		return p, err
	}
	switch {
	case box.c.Stranded(tx, g.ID):
	case g.State != nil:
		p = Subscription{Namespaces: Namespaces, Key: g.State.ReadKey(), Cursor: g.Cursor}
		if key, ok := box.aheadOf(g.State.Generation()); ok {
			p.Key = key
		}
	case g.Asked():
		in, _, err := OpenAttempt(*g.View.Attempt)
		if err != nil {
			return p, err
		}
		p = Subscription{Namespaces: Namespaces[:1], Key: in.ReadKey()}
	}
	return p, nil
}

// Subscribe maintains the subscription that plan returns, and resubscribes when that changes. When a
// subscription ends because its key is outdated, it calls stale to find the next key.
func (box *Mailbox) Subscribe(ctx context.Context, plan func(*store.Tx) (Subscription, error),
	take func(context.Context, Subscription, []envelope.Envelope) error, stale func(context.Context,
		envelope.Seq) error) error {
	delay := time.Duration(0)
	for ctx.Err() == nil {
		turned := box.changed.Watch()
		p, err := box.Plan(plan)
		if err != nil {
			return core.WrapStoreError(err)
		}
		if len(p.Namespaces) == 0 {
			select {
			case <-turned:
			case <-ctx.Done():
			}
			continue
		}
		live, err := box.subscribeLeased(ctx, plan, take)
		if core.StoreFailure(err) != nil {
			return err
		}
		if live {
			delay = 0
		}
		if errors.Is(err, fault.Stale) || errors.Is(err, fault.Denied) {
			err = stale(ctx, core.HeadOf(err))
			if core.StoreFailure(err) != nil {
				return err
			}
		}
		if err == nil {
			continue // resubscribe immediately
		}
		delay = retry.NextDelay(delay, err)
		if !errors.Is(err, fault.NotFound) || core.Load(box.c.Core, box.c.Core.SuspectsRestore) { // otherwise nobody is likely to store the group again
			delay = min(delay, 10*time.Second)
		}
		box.c.Core.Log.Debug("group subscription ended", "error", err)
		retry.Wait(ctx, turned, box.c.RetryAfter(delay))
	}
	return ctx.Err()
}

// subscribeLeased acquires a lease from the pool and calls subscribeOnce.
func (box *Mailbox) subscribeLeased(ctx context.Context, plan func(*store.Tx) (Subscription, error),
	take func(context.Context, Subscription, []envelope.Envelope) error) (live bool, err error) {
	h, err := box.c.pool.Acquire(ctx, box.Group)
	if err != nil {
		return false, err
	}
	defer box.c.pool.Release(box.Group, h)
	p, err := box.Plan(plan) // the wait for the lease may have been long
	if err != nil {
		return false, core.WrapStoreError(err)
	}
	if len(p.Namespaces) == 0 {
		return false, nil
	}
	return box.subscribeOnce(ctx, h, p, plan, take)
}

// Plan calls plan in a transaction. A deleted group has nothing to follow.
func (box *Mailbox) Plan(plan func(*store.Tx) (Subscription, error)) (p Subscription, err error) {
	err = box.c.Core.View(func(tx *store.Tx) (err error) {
		p, err = plan(tx)
		if errors.Is(err, fault.NotFound) {
			err = nil // the group was deleted
		}
		return err
	})
	return p, err
}

// subscribeOnce runs one subscription until it ends. The error is nil if it ended because plan's result
// changed or the lease expired. live reports whether any envelope arrived.
func (box *Mailbox) subscribeOnce(ctx context.Context, h *lease.Lease, p Subscription,
	plan func(*store.Tx) (Subscription, error),
	take func(context.Context, Subscription, []envelope.Envelope) error) (live bool, err error) {
	all := len(p.Namespaces) == len(Namespaces)
	key := SeedKey{Seed: p.Key}
	established := func(ident.NodeID) {}
	var cancel context.CancelCauseFunc
	if all {
		ctx, cancel = box.Confirmer.Begin(ctx)
		established = box.Confirmer.NoteSource
		if now, err := box.Plan(plan); err == nil && !p.same(now) { // a new membership has just begun
			cancel(nil)
			return false, nil
		}
	} else {
		ctx, cancel = context.WithCancelCause(ctx)
	}
	stop := func() { cancel(nil) }
	defer stop()
	queue := make(chan envelope.Envelope, core.MaxBatch)
	done := make(chan error, 1)
	go func() {
		done <- core.Drain(queue, func(batch []envelope.Envelope) error { return take(ctx, p, batch) })
		stop() // resubscribe to refetch unapplied envelopes even if no more arrive
	}()
	other := make(chan bool, 1)
	go func() { other <- box.watchSubscription(ctx, h, p, plan, stop) }()
	build := func() []byte {
		cursor := p.Cursor
		if now, err := box.Plan(plan); err == nil { // the cursor may have been rewound
			cursor = now.Cursor
		}
		sub := envelope.Subscribe{Mailbox: box.ID, Authority: key.Public(), Namespaces: p.Namespaces,
			Cursor: cursor}
		return sub.Encode()
	}
	err = box.c.Core.Subscribe(ctx, box.ID, build, key, established, func(e envelope.Envelope) error {
		live = true
		box.c.pool.Touch(h)
		select {
		case queue <- e:
			return nil
		case err := <-done:
			done <- err
			return err
		}
	})
	stop()
	close(queue)
	terr, changed := <-done, <-other
	switch {
	case core.StoreFailure(terr) != nil:
		return live, terr
	case changed || core.Aborted(ctx):
		return live, nil
	case terr != nil:
		return live, terr
	}
	return live, err
}

// watchSubscription calls stop when plan's result changes or the lease expires, and reports whether it did.
func (box *Mailbox) watchSubscription(ctx context.Context, h *lease.Lease, p Subscription,
	plan func(*store.Tx) (Subscription, error), stop func()) bool {
	for {
		turned := box.changed.Watch()
		if q, err := box.Plan(plan); err == nil && !p.same(q) {
			stop()
			return true
		}
		select {
		case <-turned:
		case <-h.Over():
			stop()
			return true
		case <-ctx.Done():
			return false
		}
	}
}

var adminNamespaces = []envelope.Namespace{envelope.GroupLeaves, envelope.GroupAsk}

// AdminSubscription returns the subscription to the requests for the admins, which is empty unless the account is one.
func (box *Mailbox) AdminSubscription(tx *store.Tx) (p Subscription, err error) {
	g, err := box.c.Get(tx, box.Group)
	if err != nil || !g.Admin() || box.c.Stranded(tx, g.ID) {
		return p, err
	}
	key, _ := g.State.AdminKey()
	return Subscription{Namespaces: adminNamespaces, Key: key, Cursor: g.AdminCursor}, nil
}

// SetEarly sets the subscription of an account whose join commit is in flight, or ends it if p is nil.
func (box *Mailbox) SetEarly(p *Subscription) {
	box.early.Store(p)
	box.changed.Fire()
}

// FollowSubscription returns the member subscription if there is one, and otherwise the early one.
func (box *Mailbox) FollowSubscription(tx *store.Tx) (Subscription, error) {
	p, err := box.MemberSubscription(tx)
	if early := box.early.Load(); err == nil && len(p.Namespaces) == 0 && early != nil {
		return *early, nil
	}
	return p, err
}

// followsEarly reports whether the early subscription is the one that g needs.
func (box *Mailbox) followsEarly(g *Group) bool {
	early := box.early.Load()
	return early != nil && early.Key.Equal(g.State.ReadKey()) && early.Cursor == g.Cursor
}

// AwaitMembership returns once the account is a member. Errors: ctx's, which ends if the join fails; those of the
// store.
func (box *Mailbox) AwaitMembership(ctx context.Context) error {
	for {
		changed := box.changed.Watch()
		now, err := box.Plan(box.MemberSubscription)
		if err != nil {
			return core.WrapStoreError(err)
		}
		if len(now.Namespaces) == len(Namespaces) {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// Hurry has a group followed next, because the user is waiting for it.
func (c *Engine) Hurry(id ident.GroupID) { c.pool.Hurry(id) }
