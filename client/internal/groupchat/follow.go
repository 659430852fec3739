package groupchat

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/retry"
)

var memberNamespaces = []envelope.Namespace{envelope.GroupLog, envelope.GroupMail, envelope.GroupNotice}

// subscription is a subscription to a group's mailbox.
type subscription struct {
	namespaces []envelope.Namespace // none: nothing to follow
	key        private.Key          // seed
	cursor     envelope.Seq
	early      bool // it began before the account was a member
}

func (p subscription) same(q subscription) bool {
	return p.key.Equal(q.key) && slices.Equal(p.namespaces, q.namespaces)
}

// follow applies the group's mailbox in order until ctx ends.
func (w *worker) follow(ctx context.Context) error {
	return w.subscribe(ctx, w.followSubscription, func(ctx context.Context, p subscription,
		batch []envelope.Envelope) error {
		if len(p.namespaces) == 1 {
			return w.applyLogWhileJoining(ctx, batch)
		}
		if p.early {
			if err := w.awaitMembership(ctx); err != nil {
				return err
			}
		}
		if err := w.checkDropped(ctx, seedKey{p.key}, batch); err != nil {
			return err
		}
		return w.applyBatch(ctx, batch)
	}, w.scout)
}

// memberSubscription returns the follow loop's subscription: all member namespaces from the cursor or, while
// the account awaits admission, the log from its first commit.
func (w *worker) memberSubscription(tx *store.Tx) (p subscription, err error) {
	g, err := w.c.get(tx, w.id)
	if err != nil {
		return p, err
	}
	switch {
	case g.state != nil:
		p = subscription{namespaces: memberNamespaces, key: g.state.ReadKey(), cursor: g.Cursor}
		if key, ok := w.aheadOf(g.state.Generation()); ok {
			p.key = key
		}
	case g.asked():
		in, _, err := openAttempt(*g.view.Attempt)
		if err != nil {
			return p, err
		}
		p = subscription{namespaces: memberNamespaces[:1], key: in.ReadKey()}
	}
	return p, nil
}

// subscribe maintains the subscription that plan returns, and resubscribes when that changes. When a
// subscription ends because its key is outdated, it calls stale to find the next key.
func (w *worker) subscribe(ctx context.Context, plan func(*store.Tx) (subscription, error),
	take func(context.Context, subscription, []envelope.Envelope) error, stale func(context.Context,
		envelope.Seq) error) error {
	delay := time.Duration(0)
	for ctx.Err() == nil {
		turned := w.changed.Watch()
		p, err := w.subscription(plan)
		if err != nil {
			return core.WrapStoreError(err)
		}
		if len(p.namespaces) == 0 {
			select {
			case <-turned:
			case <-ctx.Done():
			}
			continue
		}
		live, err := w.subscribeLeased(ctx, plan, take)
		if storeFailure(err) != nil {
			return err
		}
		if live {
			delay = 0
		}
		if errors.Is(err, fault.Stale) || errors.Is(err, fault.Denied) {
			err = stale(ctx, core.HeadOf(err))
			if storeFailure(err) != nil {
				return err
			}
		}
		if err == nil {
			continue // resubscribe immediately
		}
		delay = min(retry.NextDelay(delay, err), 10*time.Second)
		w.c.core.Log.Debug("group subscription ended", "error", err)
		w.pause(ctx, turned, delay)
	}
	return ctx.Err()
}

// subscribeLeased acquires a lease from the pool and calls subscribeOnce.
func (w *worker) subscribeLeased(ctx context.Context, plan func(*store.Tx) (subscription, error),
	take func(context.Context, subscription, []envelope.Envelope) error) (live bool, err error) {
	h, err := w.c.pool.acquire(ctx, w.id)
	if err != nil {
		return false, err
	}
	defer w.c.pool.release(w.id, h)
	p, err := w.subscription(plan) // the wait for the lease may have been long
	if err != nil {
		return false, core.WrapStoreError(err)
	}
	if len(p.namespaces) == 0 {
		return false, nil
	}
	return w.subscribeOnce(ctx, h, p, plan, take)
}

func (w *worker) subscription(plan func(*store.Tx) (subscription, error)) (p subscription, err error) {
	err = w.c.core.View(func(tx *store.Tx) (err error) {
		p, err = plan(tx)
		if errors.Is(err, fault.NotFound) {
			err = nil // the group was deleted
		}
		return err
	})
	return p, err
}

// pause waits for d, or until the group changes.
func (w *worker) pause(ctx context.Context, turned <-chan struct{}, d time.Duration) {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case <-turned:
	case <-ctx.Done():
	}
}

// subscribeOnce runs one subscription until it ends. The error is nil if it ended because plan's result
// changed or the lease expired. live reports whether any envelope arrived.
func (w *worker) subscribeOnce(ctx context.Context, h *lease, p subscription,
	plan func(*store.Tx) (subscription, error),
	take func(context.Context, subscription, []envelope.Envelope) error) (live bool, err error) {
	all := len(p.namespaces) == len(memberNamespaces)
	key := seedKey{p.key}
	sign := core.SignWith(key)
	var cancel context.CancelCauseFunc
	if all {
		ctx, cancel = w.confirmer.Begin(ctx)
		sign = w.confirmer.Noting(sign)
		if now, err := w.subscription(plan); err == nil && !p.same(now) { // a new membership has just begun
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
	go func() { other <- w.watchSubscription(ctx, h, p, plan, stop) }()
	build := func() []byte {
		cursor := p.cursor
		if now, err := w.subscription(plan); err == nil { // the cursor may have been rewound
			cursor = now.cursor
		}
		sub := envelope.Subscribe{Mailbox: w.mailbox, Authority: key.Public(), Namespaces: p.namespaces,
			Cursor: cursor}
		return sub.Encode()
	}
	err = w.c.core.Net.Subscribe(ctx, w.mailbox, build, sign, func(e envelope.Envelope) error {
		live = true
		w.c.pool.touch(h)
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
	case storeFailure(terr) != nil:
		return live, terr
	case changed || core.Aborted(ctx):
		return live, nil
	case terr != nil:
		return live, terr
	}
	return live, err
}

// watchSubscription calls stop when plan's result changes or the lease expires, and reports whether it did.
func (w *worker) watchSubscription(ctx context.Context, h *lease, p subscription,
	plan func(*store.Tx) (subscription, error), stop func()) bool {
	for {
		turned := w.changed.Watch()
		if q, err := w.subscription(plan); err == nil && !p.same(q) {
			stop()
			return true
		}
		select {
		case <-turned:
		case <-h.over:
			stop()
			return true
		case <-ctx.Done():
			return false
		}
	}
}

// applyBatch applies envelopes in order. Each commit ends a segment, since later envelopes need the new
// state.
func (w *worker) applyBatch(ctx context.Context, batch []envelope.Envelope) error {
	return core.InSegments(ctx, batch, envelope.GroupLog, w.applyMessages, w.applyCommit)
}
