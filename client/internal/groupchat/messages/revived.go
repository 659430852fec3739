package messages

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/outbox"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// checkHold is member.Engine.CheckRepaired for a delivery, which may pass the hold for a revived account.
func (c *Messages) checkHold(tx *store.Tx, g *member.Group, delivery store.Delivery) error {
	err := c.CheckRepaired(tx, g)
	if !errors.Is(err, outbox.ErrHeld) {
		return err
	}
	if content.PassesHold(delivery.Body) {
		return nil
	}
	c.ClaimSoon(tx, g.ID)
	return err
}

// SendAnyway ends the hold for a group's revived accounts, except on siblings that have seen their removal themselves.
// Errors: NotFound, Invalid (there are none), Denied (this
// device was revoked).
func (c *Messages) SendAnyway(ctx context.Context, id ident.GroupID) error {
	const op = "send anyway"
	return c.decide(ctx, op, id, func(tx *store.Tx, fx *core.Effects, g *member.Group) error {
		revived := c.Revived(tx, g)
		if len(revived) == 0 {
			return fault.New(fault.Invalid, op, "no removed member holds back the messages to this group")
		}
		return c.EndHold(tx, fx, g, func(who ident.AccountID) bool { return slices.Contains(revived, who) })
	})
}

// Keep tells all members that an account stays in a group, which ends their holds for it. Errors: NotFound (the group, or the
// account is not in it), Denied (not an admin, or this device was revoked).
func (c *Messages) Keep(ctx context.Context, id ident.GroupID, who ident.AccountID) error {
	const op = "keep member"
	return c.decide(ctx, op, id, func(tx *store.Tx, fx *core.Effects, g *member.Group) error {
		if !g.Admin() {
			return fault.New(fault.Denied, op, "this account is not an admin").Because(reason.NotAdmin)
		}
		if !g.Includes(who) {
			return fault.New(fault.NotFound, op, "%s is not in the group", core.Short(who))
		}
		answer := &bodyv1.GroupReturn{GroupId: g.ID[:], Kept: content.MentionBytes([]ident.AccountID{who})}
		stamp := store.Stamp{At: c.Core.NowMS()}
		rand.Read(stamp.Change[:])
		if err := c.ApplyKept(tx, fx, g, c.Core.Me, answer.Kept); err != nil {
			return err
		}
		_, err := c.QueueChange(tx, g.ID, stamp, &bodyv1.Body{Kind: &bodyv1.Body_GroupReturn{GroupReturn: answer}})
		return err
	})
}

func (c *Messages) decide(ctx context.Context, op string, id ident.GroupID,
	f func(*store.Tx, *core.Effects, *member.Group) error) error {
	if err := errors.Join(ctx.Err(), c.Core.Keys.CheckActive(op)); err != nil {
		return err
	}
	return c.Core.Update(func(tx *store.Tx, fx *core.Effects) error {
		g, err := c.GetNewest(tx, id)
		if err != nil {
			return err
		}
		return f(tx, fx, g)
	})
}
