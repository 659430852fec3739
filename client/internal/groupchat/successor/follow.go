package successor

import (
	"context"
	"errors"
	"slices"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/membership"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/stall"
)

// A Pointer leads to the record of a take-over. Admins send it to members whose own key may be outdated.
type Pointer struct {
	Key    *groups.SuccessionKey
	Origin ident.GroupID // the first group of the conversation, for a member that has missed an earlier take-over too
}

// DecodePointer parses a pointer, and reports whether it is well-formed.
func DecodePointer(b []byte) (p Pointer, ok bool) {
	if len(b) != groups.SuccessionKeySize+len(p.Origin) {
		return p, false
	}
	key, err := groups.DecodeSuccessionKey(b[:groups.SuccessionKeySize])
	return Pointer{key, ident.GroupID(b[groups.SuccessionKeySize:])}, err == nil
}

// Propose notes in the groups document that successor is to continue the group of key. It stays hidden until Link.
func (c *Successors) Propose(tx *store.Tx, key *groups.SuccessionKey, successor ident.GroupID) error {
	now, origin := c.Core.NowMS(), c.ConversationOf(tx, key.Group)
	return errors.Join(c.Core.Docs(tx).Set(now, devicesync.GroupPredecessor, string(successor[:]), key.Group[:]),
		c.Core.Docs(tx).Set(now, devicesync.GroupPointer, string(successor[:]), slices.Concat(key.Encode(), origin[:])))
}

// Link notes in the groups document that successor continues old.
func (c *Successors) Link(tx *store.Tx, old, successor ident.GroupID) error {
	now := c.Core.NowMS()
	return errors.Join(c.Core.Docs(tx).Set(now, devicesync.GroupSuccessor, string(old[:]), successor[:]),
		c.Core.Docs(tx).Set(now, devicesync.GroupPredecessor, string(successor[:]), old[:]))
}

// follow applies a valid record.
func (c *Successors) follow(ctx context.Context, key *groups.SuccessionKey, record *groups.SuccessionEntry) error {
	in, err := c.collect(ctx, key, record)
	if err != nil {
		return err
	}
	return c.Adopt(key, record.By, record.Successor, in)
}

// Adopt makes the group that an account has founded the successor of the group of key, unless that has one. in is this
// account's invitation, or nil.
func (c *Successors) Adopt(key *groups.SuccessionKey, founder ident.AccountID, id ident.GroupID, in *groups.Invitation) error {
	return c.Core.ApplyIncoming(func(tx *store.Tx, fx *core.Effects) error {
		old, err := c.Get(tx, key.Group)
		if err != nil || !c.Followable(tx, old) {
			return member.OrNoGroup(err)
		}
		g, err := c.GetOrNew(tx, id)
		if err != nil {
			return err
		}
		if !c.mayContinue(tx, old, g) {
			c.Core.Log.Debug("the record of a take-over names an unrelated group")
			return nil
		}
		if err := errors.Join(c.Propose(tx, key, g.ID), c.Link(tx, old.ID, g.ID), c.NoteAdmin(tx, g.ID, founder)); err != nil {
			return err
		}
		if g.Record.Term.Phase == membership.TermNone {
			g.Name = old.Name
			g.Record.Undo(0) // a member that the log has not admitted
			if err := c.ShareTimer(tx, g.ID, c.TimerOf(tx, old)); err != nil {
				return err
			}
		}
		if in != nil && g.Record.Term.Joined == 0 {
			offer := c.OfferOf(tx, in, c.Core.NowMS())
			offer.Automatic = true
			g.Record.Receive(offer)
			g.Unshared = true
		}
		if founder != c.Core.Me && !c.Stranded(tx, old.ID) {
			c.EmitNotice(tx, fx, old, c.NameOf(tx, old.ID, founder)+" has taken over, because no admin was active",
				reason.Of(reason.GroupTakenOver))
		}
		fx.Kick(c.Core.Me)
		return errors.Join(c.Settle(tx, fx, g), c.Settle(tx, fx, old))
	})
}

// mayContinue reports whether g can become the successor of old. A record can name any group, and must not splice one of
// the account's other conversations into this one.
func (c *Successors) mayContinue(tx *store.Tx, old, g *member.Group) bool {
	if earlier, linked := c.Linked(tx, devicesync.GroupPredecessor, g.ID); linked {
		return earlier == old.ID
	}
	return g.Record.Term.Phase == membership.TermNone
}

// AwaitDocuments waits until the account's other devices can know the links between groups. They would otherwise show a
// successor as a conversation of its own. Errors: Unavailable.
func (c *Successors) AwaitDocuments(ctx context.Context) error {
	if !c.Core.Keys.ManyDevices() {
		return nil
	}
	ctx, stop := stall.WithTimeout(ctx, member.RequestTimeout)
	defer stop()
	c.Core.Kick(c.Core.Me)
	for {
		stored, dirty := c.Outbox.Removed.Watch(), 0
		err := c.Core.View(func(tx *store.Tx) error {
			dirty = c.Core.Docs(tx).Dirty()
			return nil
		})
		if err != nil || dirty == 0 {
			return err
		}
		select {
		case <-stored:
		case <-ctx.Done():
			return fault.Wrap(fault.Unavailable, "follow take-over", ctx.Err())
		}
	}
}
