package takeover

import (
	"context"
	"errors"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/join"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/membership"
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

// HeldInvitation is the JSON of taskFollow.
type HeldInvitation struct {
	Invitation  []byte
	Predecessor []byte // a groups.Welcome
	At          unixms.Time
}

// ReceiveInvitation applies an invitation that came as a message, or holds it until its take-over is checked.
func (c *TakeOvers) ReceiveInvitation(tx *store.Tx, fx *core.Effects, from people.Person, in *groups.Invitation,
	held HeldInvitation) error {
	welcome, err := groups.DecodeWelcome(held.Predecessor)
	if err != nil || !in.Bound {
		return c.join.ApplyInvitation(tx, fx, from, in, held.At, join.ByDefault)
	}
	old, err := c.Get(tx, welcome.Group)
	if err != nil {
		return errors.Join(member.OrNoGroup(err), c.join.ApplyInvitation(tx, fx, from, in, held.At, join.ByDefault))
	}
	_, known := tx.Group(in.Group)
	switch {
	case known || c.Replaced(tx, old.ID):
		return c.join.ApplyInvitation(tx, fx, from, in, held.At, join.ByDefault)
	case old.View.Status != membership.Joined && old.View.Status != membership.Returning:
		// No admin has confirmed the account's departure.
		return c.join.ApplyInvitation(tx, fx, from, in, held.At, join.ByUser)
	}
	if taskFollow.Count(tx, old.ID) >= maxHeld {
		return c.join.ApplyInvitation(tx, fx, from, in, held.At, join.ByDefault)
	}
	taskFollow.For(in.Inviter).SetNote(tx, old.ID, c.Core.NowMS(), held)
	c.WakeScheduler()
	return tx.Err()
}

// followTakeOver runs taskFollow.
func (c *TakeOvers) followTakeOver(ctx context.Context, e store.GroupTask) error {
	held, ok := taskFollow.Codec.Decode(e.Note)
	in, err := groups.DecodeInvitation(held.Invitation)
	if !ok || err != nil {
		return c.UpdateForTask(e, func(tx *store.Tx, _ *member.Group) error {
			tx.DropGroupTasks(e.Group, e.Kind)
			return tx.Err()
		})
	}
	valid, err := c.checkTakeOver(ctx, e.Group, in, held)
	if err != nil {
		return err
	}
	answer := join.ByDefault
	if valid {
		answer = join.BySuccession
		if err := c.link(ctx, e.Group, in.Group); err != nil {
			return err
		}
	}
	return c.RunIfUnchanged(e, func(tx *store.Tx, fx *core.Effects, _ *member.Group) error {
		tx.DropGroupTasks(e.Group, e.Kind)
		from, err := c.People.Get(tx, in.Inviter)
		if err != nil {
			return nil // invalid account ID
		}
		return c.join.ApplyInvitation(tx, fx, from, in, held.At, answer)
	})
}

// checkTakeOver reports whether an invitation's group rightly continues group id.
func (c *TakeOvers) checkTakeOver(ctx context.Context, id ident.GroupID, in *groups.Invitation, held HeldInvitation) (bool,
	error) {
	if err := c.HearFromDevices(ctx); err != nil {
		return false, err
	}
	within, stop := stall.WithTimeout(ctx, member.RequestTimeout)
	defer stop()
	if err := c.CatchUp(within, id); err != nil {
		return false, err
	}
	var linked, open bool
	err := c.Core.View(func(tx *store.Tx) error {
		g, err := c.Get(tx, id)
		if err != nil {
			return member.OrNoGroup(err)
		}
		earlier, ok := c.Linked(devicesync.GroupPredecessor, in.Group)
		_, known := tx.Group(in.Group)
		linked = ok && earlier == id
		open = (g.View.Status == membership.Joined || g.View.Status == membership.Returning) && !known && !c.Replaced(tx, id)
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
	keep := c.Core.Keep()
	return c.mostLogsLack(ctx, id, key, func(at unixms.Time) bool { return succession.Vetoes(at, claim, held.At, keep) })
}
