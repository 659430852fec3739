package groupchat

import (
	"context"
	"errors"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/membership"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/private"
)

// The log can admit an attempt for which nobody waits: one that was canceled, that a removed device knew, or that a
// sibling committed before it was lost. Only admins can delete a join request from the nodes, so a withdrawal is stored
// after it. An admin may have been faster, or may run a release that knows no withdrawals. Devices therefore keep the
// attempt's keys for as long as a request lasts, and look for its admission.

// firstLook delays the first look, because a sibling's handover usually makes it unnecessary.
const firstLook = 2 * time.Second

// review runs taskLook. It looks ever more rarely, because that reads the whole log.
func (c *Groups) review(ctx context.Context, e store.GroupTask) error {
	w, err := c.passingWorker(e.Group)
	if err != nil {
		return err
	}
	var actions []membership.Action
	err = c.core.View(func(tx *store.Tx) error {
		g, err := c.get(tx, e.Group)
		if err == nil {
			actions = g.next
		}
		return orNoGroup(err)
	})
	if err != nil {
		return core.WrapStoreError(err)
	}
	for _, action := range actions {
		if action.Verb != membership.Withdraw {
			continue
		}
		if err := w.withdraw(ctx, action.Attempt); err != nil {
			return err
		}
	}
	if err := w.look(ctx); err != nil {
		return err
	}
	return c.core.ApplyIncoming(func(tx *store.Tx, fx *core.Effects) error {
		g, err := c.get(tx, e.Group)
		if err != nil {
			taskLook.Drop(tx, e.Group)
			return orNoGroup(err)
		}
		return c.reviewed(tx, fx, g, actions)
	})
}

// reviewed records that the actions of a review were performed, and schedules the next.
func (c *Groups) reviewed(tx *store.Tx, fx *core.Effects, g *group, actions []membership.Action) error {
	l, now := c.local(tx, g), c.core.NowMS()
	for _, action := range actions {
		switch a := action.Attempt; {
		case action.Verb == membership.Withdraw:
			g.record.NoteWithdrawn(a.ID)
		case action.Verb == membership.Look && a.Settled(l, now):
			g.record.Close(a.ID)
		}
	}
	if err := c.settle(tx, fx, g); err != nil {
		return err
	}
	a, looks := g.due(membership.Look)
	if _, withdraws := g.due(membership.Withdraw); looks && !withdraws {
		taskLook.Set(tx, g.ID, c.after(min(max(now.Sub(a.Touched), time.Minute), groupDay)))
	}
	return tx.Err()
}

// withdraw stores the withdrawal of an attempt's request, unless its invitation has ended.
func (w *worker) withdraw(ctx context.Context, a membership.Attempt) error {
	in, keys, err := openAttempt(a)
	if err != nil {
		return err
	}
	withdrawal, err := in.Withdrawal(w.c.core.Me, keys)
	if err != nil {
		return err
	}
	_, err = w.storeRequest(ctx, in, withdrawal)
	return unlessUnknownKey(err)
}

// candidates returns the join that the account waits for, or nil, and all joins whose keys the log may admit.
func (w *worker) candidates() (current *membership.Attempt, all []membership.Attempt, err error) {
	err = w.c.core.View(func(tx *store.Tx) error {
		g, err := w.c.get(tx, w.id)
		if err == nil && g.state == nil {
			current, all = g.view.Attempt, g.record.Candidates(false)
		}
		return orNoGroup(err)
	})
	if err != nil {
		return nil, nil, core.WrapStoreError(err)
	}
	return current, all, nil
}

// look enters the group if its log has admitted the keys of any device's attempt.
func (w *worker) look(ctx context.Context) error {
	if err := w.c.hearFromDevices(ctx); err != nil {
		return err
	}
	_, all, err := w.candidates()
	if err != nil {
		return err
	}
	for _, a := range all {
		in, _, err := openAttempt(a)
		if err != nil {
			return err
		}
		log, err := w.fetchNewest(ctx, in.ReadKey(), 0, 0)
		if err == nil {
			return w.lookIn(ctx, log)
		}
		if err := unlessUnknownKey(err); err != nil {
			return err
		}
	}
	return nil
}

// lookIn is look with the whole log at hand.
func (w *worker) lookIn(ctx context.Context, log []envelope.Envelope) error {
	_, all, err := w.candidates()
	if err != nil {
		return err
	}
	for _, a := range all {
		entered, err := w.enterIfCommitted(ctx, a, log)
		if !entered && err == nil {
			entered, err = w.enterIfGranted(ctx, a, log, len(log))
		}
		if entered || err != nil {
			return err
		}
	}
	return nil
}

// fetchNewest is fetchLog that adds the commits which only the leader may have, so that a lagging replica hides none.
func (w *worker) fetchNewest(ctx context.Context, key private.Key, after, head envelope.Seq) ([]envelope.Envelope, error) {
	log, err := w.fetchLog(ctx, seedKey{key}, after, head)
	if err != nil {
		return nil, err
	}
	if n := len(log); n > 0 {
		after = log[n-1].Seq
	}
	res, err := w.readLinearizable(ctx, subscription{key: key, cursor: after}, memberNamespaces[:1], 0)
	return append(log, res.Envelopes...), err
}

// unlessUnknownKey returns nil if err says that the nodes do not know an invitation's group or key, as they do of a
// forged one, and err otherwise.
func unlessUnknownKey(err error) error {
	if errors.Is(err, fault.Denied) || errors.Is(err, fault.NotFound) {
		return nil
	}
	return err
}
