package member

import (
	"context"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/ident"
)

// Current holds the groups in whose mailboxes FindCurrent found nothing new, with the subscriptions that it
// checked.
type Current map[ident.GroupID][2]Subscription

// FindCurrent asks the leaders of all groups for new envelopes. It applies nothing and raises no warning, so
// it can run while the account's own mailbox is fetched, which must precede CatchUpAll.
func (c *Engine) FindCurrent(ctx context.Context) Current {
	ids, _ := c.living() // CatchUpAll reports the error
	var mu sync.Mutex
	current := Current{}
	var g errgroup.Group
	g.SetLimit(catchUpAtOnce(len(ids)))
	for _, id := range ids {
		box := c.Running(id)
		if box == nil {
			continue
		}
		g.Go(func() error {
			if plans, err := box.subscriptions(); err == nil && box.atHeads(ctx, plans) {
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
func (box *Mailbox) subscriptions() (plans [2]Subscription, err error) {
	if plans[0], err = box.Plan(box.MemberSubscription); err == nil {
		plans[1], err = box.Plan(box.AdminSubscription)
	}
	return plans, err
}

// atHeads reports whether the account is a member and no envelope follows the cursors.
func (box *Mailbox) atHeads(ctx context.Context, plans [2]Subscription) bool {
	if len(plans[0].Namespaces) < len(Namespaces) {
		return false
	}
	var behind [2]bool
	var reads sync.WaitGroup
	reads.Go(func() { box.Confirmer.ConfirmEarly(ctx) })
	for i, p := range plans {
		if len(p.Namespaces) > 0 {
			reads.Go(func() {
				res, err := box.ReadLinearizable(ctx, p, p.Namespaces, 1)
				behind[i] = err != nil || len(res.Envelopes) > 0
			})
		}
	}
	reads.Wait()
	return behind == [2]bool{}
}

// covers reports whether the result for box's group still holds: its keys are the same and no cursor was
// rewound.
func (current Current) covers(box *Mailbox) bool {
	then, found := current[box.Group]
	now, err := box.subscriptions()
	for i := range now {
		found = found && now[i].same(then[i]) && now[i].Cursor >= then[i].Cursor
	}
	return found && err == nil
}

// living returns the groups that can still change.
func (c *Engine) living() (ids []ident.GroupID, err error) {
	err = c.Core.View(func(tx *store.Tx) error {
		for _, id := range tx.GroupIDs() {
			if g, err := c.Get(tx, id); err == nil && g.Lives() {
				ids = append(ids, id)
			}
		}
		return tx.Err()
	})
	return ids, err
}
