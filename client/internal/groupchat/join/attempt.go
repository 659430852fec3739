package join

import (
	"context"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/membership"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
)

// updateJoin runs f and settles the group, unless the account no longer waits for the attempt.
func (w *Worker) updateJoin(id membership.ID, f func(*store.Tx, *member.Group) error) error {
	return w.c.Core.ApplyIncoming(func(tx *store.Tx, fx *core.Effects) error {
		g, err := w.c.Get(tx, w.Group)
		if err != nil || g.View.Attempt == nil || g.View.Attempt.ID != id {
			return member.OrNoGroup(err)
		}
		if err := f(tx, g); err != nil {
			return err
		}
		return w.c.Settle(tx, fx, g)
	})
}

// failJoin ends an attempt that nobody will grant.
func (w *Worker) failJoin(a membership.Attempt, why string) error {
	return w.updateJoin(a.ID, func(_ *store.Tx, g *member.Group) error {
		g.Record.Fail(a.Invitation.ID, why)
		g.Unshared = true
		return nil
	})
}

// stillDue returns the current facts of an attempt, and whether verb still applies to it. Unless this device has just
// begun the attempt, a sibling may have canceled or finished it, so their copies are applied first.
func (w *Worker) stillDue(ctx context.Context, verb membership.Verb, a membership.Attempt) (membership.Attempt, bool,
	error) {
	if a.By == w.c.Core.Keys.Device() && !a.Request.Stored {
		return a, true, nil
	}
	if err := w.c.HearFromDevices(ctx); err != nil {
		return a, false, err
	}
	due := false
	err := w.c.Core.View(func(tx *store.Tx) error {
		g, err := w.c.Get(tx, w.Group)
		if err == nil {
			id := a.ID
			a, due = g.Due(verb)
			due = due && a.ID == id
		}
		return member.OrNoGroup(err)
	})
	if err != nil {
		return a, false, core.WrapStoreError(err)
	}
	return a, due, nil
}

// joined installs the state with which an attempt has entered the group.
func (w *Worker) joined(s *groups.State, log []envelope.Envelope) error {
	return w.c.Core.ApplyIncoming(func(tx *store.Tx, fx *core.Effects) error {
		g, err := w.c.Get(tx, w.Group)
		if err != nil {
			return member.OrNoGroup(err)
		}
		me := s.Member(w.c.Core.Me)
		if !w.c.Enters(tx, g, s) {
			g.Record.Grant(me.Joined, me.Sign, w.c.Core.NowMS())
			return w.c.Settle(tx, fx, g)
		}
		place := member.PlaceIn(log, s)
		place.FindGuestGap(s)
		if err := w.c.FindGap(tx, g, &place); err != nil {
			return err
		}
		if err := w.c.Enter(tx, fx, g, s, place); err != nil {
			return err
		}
		w.c.AnnounceKeys(tx, g)
		if g.Record.Attempts[me.Sign].Left {
			return tx.Err()
		}
		return w.c.messages.Introduce(tx, g)
	})
}
