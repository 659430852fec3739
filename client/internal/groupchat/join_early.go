package groupchat

import (
	"context"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
)

// An invited account subscribes while its join commit is in flight, which saves a round trip before the first
// message. What arrives is applied only once the account is a member.

// followEarly starts the subscription that the account will have if its join succeeds. The function that it
// returns ends it, unless it has become the member's subscription.
func (w *worker) followEarly(k *joinAttempt) (stop func()) {
	if !k.in.Bound || k.invited == nil || uint64(len(k.log)) < k.in.HeadIndex || k.in.HeadIndex == 0 {
		return func() {}
	}
	w.setEarly(&subscription{namespaces: memberNamespaces, key: k.in.ReadKey(), cursor: k.log[k.in.HeadIndex-1].Seq,
		early: true})
	return func() { w.setEarly(nil) }
}

// setEarly sets the subscription of an account whose join commit is in flight, or ends it if p is nil.
func (w *worker) setEarly(p *subscription) {
	w.early.Store(p)
	w.changed.Fire()
}

// followSubscription returns the member subscription if there is one, and otherwise the early one.
func (w *worker) followSubscription(tx *store.Tx) (subscription, error) {
	p, err := w.memberSubscription(tx)
	if early := w.early.Load(); err == nil && len(p.namespaces) == 0 && early != nil {
		return *early, nil
	}
	return p, err
}

// followsEarly reports whether the early subscription is the one that g needs.
func (w *worker) followsEarly(g *group) bool {
	early := w.early.Load()
	return early != nil && early.key.Equal(g.state.ReadKey()) && early.cursor == g.Cursor
}

// awaitMembership returns once the account is a member. Errors: ctx's, which ends if the join fails; those of the
// store.
func (w *worker) awaitMembership(ctx context.Context) error {
	for {
		changed := w.changed.Watch()
		now, err := w.subscription(w.memberSubscription)
		if err != nil {
			return core.WrapStoreError(err)
		}
		if len(now.namespaces) == len(memberNamespaces) {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
