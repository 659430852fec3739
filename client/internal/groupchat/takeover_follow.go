package groupchat

import (
	"context"
	"errors"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/client/internal/succession"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/stall"
	"github.com/starling-swarm/starling/internal/unixms"
)

// An invitation to a successor names its predecessor. A device checks the take-over before it shows the two as one
// conversation. An invitation that fails the check is one to a separate group, and leaves the predecessor as it is.

// maxHeld limits the invitations that await the check for one group. A device without keys cannot tell members from
// strangers.
const maxHeld = 8

// heldInvitation is the JSON of taskFollow.
type heldInvitation struct {
	Invitation  []byte
	Predecessor []byte // a groups.Welcome
	At          unixms.Time
}

// predecessorFor returns the welcome with which an invitee can check the take-over that led to a group, or nil.
func (c *Groups) predecessorFor(tx *store.Tx, id ident.GroupID, invitee ident.AccountID) []byte {
	earlier, ok := c.linked(devicesync.GroupPredecessor, id)
	if !ok {
		return nil
	}
	old, err := c.get(tx, earlier)
	if err != nil || old.state == nil || old.state.Member(invitee) == nil {
		return nil
	}
	return old.state.Welcome()
}

// receiveInvitation applies an invitation that came as a message, or holds it until its take-over is checked.
func (c *Groups) receiveInvitation(tx *store.Tx, fx *core.Effects, from people.Person, in *groups.Invitation,
	held heldInvitation) error {
	welcome, err := groups.DecodeWelcome(held.Predecessor)
	if err != nil || !in.Bound {
		return c.applyInvitation(tx, fx, from, in, held.At, byDefault)
	}
	old, err := c.get(tx, welcome.Group)
	if err != nil {
		return errors.Join(orNoGroup(err), c.applyInvitation(tx, fx, from, in, held.At, byDefault))
	}
	_, known := tx.Group(in.Group)
	switch {
	case known || c.replaced(tx, old.ID):
		return c.applyInvitation(tx, fx, from, in, held.At, byDefault)
	case old.view.Status != Joined && old.view.Status != Returning: // no admin has confirmed the account's departure
		return c.applyInvitation(tx, fx, from, in, held.At, byUser)
	}
	if taskFollow.Count(tx, old.ID) >= maxHeld {
		return c.applyInvitation(tx, fx, from, in, held.At, byDefault)
	}
	taskFollow.For(in.Inviter).SetNote(tx, old.ID, c.core.NowMS(), held)
	c.WakeScheduler()
	return tx.Err()
}

// followTakeOver runs taskFollow.
func (c *Groups) followTakeOver(ctx context.Context, e store.GroupTask) error {
	held, ok := taskFollow.Codec.Decode(e.Note)
	in, err := groups.DecodeInvitation(held.Invitation)
	if !ok || err != nil {
		return c.task(e, func(tx *store.Tx, _ *group) error {
			tx.DropGroupTasks(e.Group, e.Kind)
			return tx.Err()
		})
	}
	valid, err := c.checkTakeOver(ctx, e.Group, in, held)
	if err != nil {
		return err
	}
	answer := byDefault
	if valid {
		answer = bySuccession
		if err := c.link(ctx, e.Group, in.Group); err != nil {
			return err
		}
	}
	return c.runIfUnchanged(e, func(tx *store.Tx, fx *core.Effects, _ *group) error {
		tx.DropGroupTasks(e.Group, e.Kind)
		from, err := c.people.Get(tx, in.Inviter)
		if err != nil {
			return nil // invalid account ID
		}
		return c.applyInvitation(tx, fx, from, in, held.At, answer)
	})
}

// checkTakeOver reports whether an invitation's group rightly continues group id.
func (c *Groups) checkTakeOver(ctx context.Context, id ident.GroupID, in *groups.Invitation, held heldInvitation) (bool,
	error) {
	if err := c.hearFromDevices(ctx); err != nil {
		return false, err
	}
	within, stop := stall.WithTimeout(ctx, requestTimeout)
	defer stop()
	if err := c.catchUp(within, id); err != nil {
		return false, err
	}
	var linked, open bool
	err := c.core.View(func(tx *store.Tx) error {
		g, err := c.get(tx, id)
		if err != nil {
			return orNoGroup(err)
		}
		earlier, ok := c.linked(devicesync.GroupPredecessor, in.Group)
		_, known := tx.Group(in.Group)
		linked = ok && earlier == id
		open = (g.view.Status == Joined || g.view.Status == Returning) && !known && !c.replaced(tx, id)
		return nil
	})
	if err != nil || linked || !open {
		return linked, err
	}
	welcome, err := groups.DecodeWelcome(held.Predecessor)
	if err != nil {
		return false, nil
	}
	claim, key := succession.Unseen(in.Inviter, held.At), welcome.ReadKey()
	if s, watch := c.stateOf(id); s != nil {
		var ok bool
		claim, ok = watch.ClaimOf(in.Inviter, held.At)
		if !ok || s.Member(in.Inviter) == nil {
			return false, nil
		}
		key = s.ReadKey()
	}
	keep := c.core.Keep()
	return c.mostLogsLack(ctx, id, key, func(at unixms.Time) bool { return succession.Vetoes(at, claim, held.At, keep) })
}
