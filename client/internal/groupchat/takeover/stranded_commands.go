package takeover

import (
	"context"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
)

const opContinue = "continue group"

// insist founds the successor of a stranded group without waiting for others, unless an admin's is recorded.
func (c *TakeOvers) insist(ctx context.Context, id ident.GroupID) error {
	err := c.decide(id, func(tx *store.Tx, g *member.Group, note *member.Continuation) error {
		if c.StrandingOf(tx, g).census == nil {
			return fault.New(fault.Denied, opContinue, "this account is not a member, or this device lacks the group's keys").
				Because(reason.NotMember)
		}
		if from := c.MembersContinueFrom(); g.Opens() && !g.Admin() && c.Core.NowMS() < from {
			return fault.New(fault.Denied, opContinue, "only an admin can until %s: ask one to open the new invitation",
				from.Time().UTC().Format(time.DateOnly)).Because(reason.GroupStranded)
		}
		note.Insists = true
		return nil
	})
	if err != nil {
		return err
	}
	return c.awaitSuccessor(ctx, id)
}

// HasCompany reports whether another member of a stranded group has come to this cluster, or none is left.
func (c *TakeOvers) HasCompany(ctx context.Context, id ident.GroupID) bool {
	s, _ := c.stateOf(c.Resolve(id))
	return s != nil && c.hasCompany(ctx, c.censusOf(s))
}

// HasOffer reports whether the user is asked about the successor of a stranded group.
func (c *TakeOvers) HasOffer(id ident.GroupID) (has bool) {
	_ = c.Core.View(func(tx *store.Tx) error { // the caller's next transaction reports a failure
		note, _ := member.TaskContinue.Note(tx, id)
		has = note.Offer != nil
		return nil
	})
	return has
}

// Answer accepts or declines the successor that a member has founded for a stranded group. It needs Run. Errors: NotFound (there
// is none), Unavailable.
func (c *TakeOvers) Answer(ctx context.Context, id ident.GroupID, accept bool) error {
	err := c.decide(id, func(_ *store.Tx, _ *member.Group, note *member.Continuation) error {
		switch {
		case note.Offer == nil:
			return fault.New(fault.NotFound, opContinue, "no member has continued it").Because(reason.NoRequest)
		case accept:
			note.Accepted = note.Offer.Successor
		default:
			note.Declined = append(note.Declined, note.Offer.By)
		}
		note.Offer = nil
		return nil
	})
	if err != nil || !accept {
		return err
	}
	return c.awaitSuccessor(ctx, id)
}

// decide stores the user's decision about a stranded group, for member.TaskContinue to carry out.
func (c *TakeOvers) decide(id ident.GroupID, change func(*store.Tx, *member.Group, *member.Continuation) error) error {
	return c.Core.Update(func(tx *store.Tx, fx *core.Effects) error {
		g, err := c.Get(tx, id)
		if err != nil {
			return err
		}
		c.Strand(tx, fx, g)
		note, _ := member.TaskContinue.Note(tx, id)
		if err := change(tx, g, &note); err != nil {
			return err
		}
		member.TaskContinue.SetNote(tx, id, c.Core.NowMS(), note)
		c.Changed(tx, fx, id)
		return tx.Err()
	})
}

func (c *TakeOvers) awaitSuccessor(ctx context.Context, id ident.GroupID) error {
	for {
		moved, changed := c.Moved.Watch(), c.Core.Link.Changed.Watch()
		if c.Resolve(id) != id {
			return nil
		}
		if cause := c.Core.Obstacle(); cause != nil {
			return cause
		}
		select {
		case <-moved:
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
