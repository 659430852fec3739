package groupchat

import (
	"context"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/ident"
)

// Current holds the groups in whose mailboxes FindCurrent found nothing new, with the subscriptions that it
// checked.
type Current map[ident.GroupID][2]subscription

// FindCurrent asks the leaders of all groups for new envelopes. It applies nothing and raises no warning, so
// it can run while the account's own mailbox is fetched, which must precede CatchUpAll.
func (c *Groups) FindCurrent(ctx context.Context) Current {
	ids, _ := c.living() // CatchUpAll reports the error
	var mu sync.Mutex
	current := Current{}
	var g errgroup.Group
	g.SetLimit(catchUpAtOnce(len(ids)))
	for _, id := range ids {
		w := c.worker(id)
		if w == nil {
			continue
		}
		g.Go(func() error {
			if plans, err := w.subscriptions(); err == nil && w.atHeads(ctx, plans) {
				mu.Lock()
				defer mu.Unlock()
				current[id] = plans
			}
			return nil
		})
	}
	_ = g.Wait() // nothing fails
	return current
}

// subscriptions returns the worker's subscriptions as a member and as an admin.
func (w *worker) subscriptions() (plans [2]subscription, err error) {
	if plans[0], err = w.subscription(w.memberSubscription); err == nil {
		plans[1], err = w.subscription(w.adminSubscription)
	}
	return plans, err
}

// atHeads reports whether the account is a member and no envelope follows the cursors.
func (w *worker) atHeads(ctx context.Context, plans [2]subscription) bool {
	if len(plans[0].namespaces) < len(memberNamespaces) {
		return false
	}
	var behind [2]bool
	var reads sync.WaitGroup
	reads.Go(func() { w.confirmer.ConfirmEarly(ctx) })
	for i, p := range plans {
		if len(p.namespaces) > 0 {
			reads.Go(func() {
				res, err := w.readLinearizable(ctx, p, p.namespaces, 1)
				behind[i] = err != nil || len(res.Envelopes) > 0
			})
		}
	}
	reads.Wait()
	return behind == [2]bool{}
}

// covers reports whether the result for w's group still holds: its keys are the same and no cursor was
// rewound.
func (current Current) covers(w *worker) bool {
	then, found := current[w.id]
	now, err := w.subscriptions()
	for i := range now {
		found = found && now[i].same(then[i]) && now[i].cursor >= then[i].cursor
	}
	return found && err == nil
}

// living returns the groups that can still change.
func (c *Groups) living() (ids []ident.GroupID, err error) {
	err = c.core.View(func(tx *store.Tx) error {
		for _, id := range tx.GroupIDs() {
			if g, err := c.get(tx, id); err == nil && g.lives() {
				ids = append(ids, id)
			}
		}
		return tx.Err()
	})
	return ids, err
}
