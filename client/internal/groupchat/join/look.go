package join

import (
	"context"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/membership"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/private"
)

// The log can admit an attempt for which nobody waits: one that was canceled, that a removed device knew, or that a
// sibling committed before it was lost. Only admins can delete a join request from the nodes, so a withdrawal is stored
// after it. An admin may have been faster, or may run a release that knows no withdrawals. Devices therefore keep the
// attempt's keys for as long as a request lasts, and look for its admission.

// review runs member.TaskLook. It looks ever more rarely, because that reads the whole log.
func (c *Joiner) review(ctx context.Context, e store.GroupTask) error {
	box, err := c.Mailbox(e.Group)
	if err != nil {
		return err
	}
	w := c.NewWorker(box)
	var actions []membership.Action
	err = c.Core.View(func(tx *store.Tx) error {
		g, err := c.Get(tx, e.Group)
		if err == nil {
			actions = g.Next
		}
		return member.OrNoGroup(err)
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
	return c.Core.ApplyIncoming(func(tx *store.Tx, fx *core.Effects) error {
		g, err := c.Get(tx, e.Group)
		if err != nil {
			member.TaskLook.Drop(tx, e.Group)
			return member.OrNoGroup(err)
		}
		return c.reviewed(tx, fx, g, actions)
	})
}

// reviewed records that the actions of a review were performed, and schedules the next.
func (c *Joiner) reviewed(tx *store.Tx, fx *core.Effects, g *member.Group, actions []membership.Action) error {
	l, now := c.Local(tx, g), c.Core.NowMS()
	for _, action := range actions {
		switch a := action.Attempt; {
		case action.Verb == membership.Withdraw:
			g.Record.NoteWithdrawn(a.ID)
		case action.Verb == membership.Look && g.Record.Settled(a, l, now):
			g.Record.Close(a.ID)
		}
	}
	if err := c.Settle(tx, fx, g); err != nil {
		return err
	}
	a, looks := g.Due(membership.Look)
	if _, withdraws := g.Due(membership.Withdraw); looks && !withdraws {
		member.TaskLook.Set(tx, g.ID, c.After(min(max(now.Sub(a.Touched), time.Minute), member.Day)))
	}
	return tx.Err()
}

// withdraw stores the withdrawal of an attempt's request, unless its invitation has ended.
func (w *Worker) withdraw(ctx context.Context, a membership.Attempt) error {
	in, keys, err := member.OpenAttempt(a)
	if err != nil {
		return err
	}
	withdrawal, err := in.Withdrawal(w.c.Core.Me, keys)
	if err != nil {
		return err
	}
	_, err = w.storeRequest(ctx, in, withdrawal)
	return member.UnlessUnknownKey(err)
}

// candidates returns the join that the account waits for, or nil, and all joins whose keys the log may admit.
func (w *Worker) candidates() (current *membership.Attempt, all []membership.Attempt, err error) {
	err = w.c.Core.View(func(tx *store.Tx) error {
		g, err := w.c.Get(tx, w.Group)
		if err == nil && g.State == nil {
			current, all = g.View.Attempt, g.Record.Candidates(false)
		}
		return member.OrNoGroup(err)
	})
	if err != nil {
		return nil, nil, core.WrapStoreError(err)
	}
	return current, all, nil
}

// look enters the group if its log has admitted the keys of any device's attempt.
func (w *Worker) look(ctx context.Context) error {
	if err := w.c.HearFromDevices(ctx); err != nil {
		return err
	}
	return w.lookForKnown(ctx)
}

// lookForKnown is look for the attempts that this device has heard of.
func (w *Worker) lookForKnown(ctx context.Context) error {
	_, all, err := w.candidates()
	if err != nil {
		return err
	}
	for _, a := range all {
		in, _, err := member.OpenAttempt(a)
		if err != nil {
			return err
		}
		log, err := w.fetchNewest(ctx, in.ReadKey(), 0, 0)
		if err == nil {
			return w.lookIn(ctx, log)
		}
		if err := member.UnlessUnknownKey(err); err != nil {
			return err
		}
	}
	return nil
}

// lookIn is look with the whole log at hand.
func (w *Worker) lookIn(ctx context.Context, log []envelope.Envelope) error {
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

// fetchNewest is FetchLog that adds the commits which only the leader may have, so that a lagging replica hides none.
func (w *Worker) fetchNewest(ctx context.Context, key private.Key, after, head envelope.Seq) ([]envelope.Envelope, error) {
	log, err := w.FetchLog(ctx, member.SeedKey{Seed: key}, after, head)
	if err != nil {
		return nil, err
	}
	if n := len(log); n > 0 {
		after = log[n-1].Seq
	}
	res, err := w.ReadLinearizable(ctx, member.Subscription{Key: key, Cursor: after}, member.Namespaces[:1], 0)
	return append(log, res.Envelopes...), err
}
