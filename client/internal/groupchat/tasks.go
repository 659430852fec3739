package groupchat

import (
	"context"
	"errors"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/stall"
)

// markerDoubted means that a member has written with a log that the replicas do not have.
var markerDoubted = &member.AccountTask[member.None]{Kind: "doubted/", Stale: member.NotMember[member.None]}

// groupKeyDays is the age in days up to which messages can be decrypted. A device that was away for longer fetches them
// before it erases the keys.
const groupKeyDays = 16

// eraseAgain is the time until the next erasure while older keys are kept for a member's rejoin.
const eraseAgain = time.Hour

// eraseGroup erases expired day keys and long-superseded leaf keys, after fetching everything encrypted to
// them.
func (c *Groups) eraseGroup(ctx context.Context, e store.GroupTask) error {
	t, err := c.core.VerifiedTime(ctx)
	if err != nil {
		return err
	}
	if err := c.fetchBeforeErasing(ctx, e); err != nil {
		return err
	}
	return c.member.RunIfUnchanged(e, func(tx *store.Tx, fx *core.Effects, g *member.Group) error {
		if g.State == nil {
			member.TaskErase.Drop(tx, e.Group)
			return tx.Err()
		}
		first, next := groups.Day(t)-groupKeyDays, member.Day
		if owed, judged := c.admin.FirstOwedDay(tx, g, groups.Day(t)); owed < first {
			first, next = owed, eraseAgain
			if !judged {
				next = time.Minute
			}
		}
		g.State.Erase(min(first, c.backfill.FirstAwaitedDay(tx, g, t)), t)
		c.member.SaveState(tx, g)
		member.TaskErase.Set(tx, e.Group, c.member.After(next))
		c.member.CheckRecoveriesSoon(tx, g) // the first certificates that are seen of an account cause no event
		err := errors.Join(c.member.ShareTimer(tx, g.ID, c.member.TimerOf(tx, g)), c.member.ShareLookout(tx, g))
		return errors.Join(err, c.member.TidyGroup(tx, g), c.takeover.Retire(tx, g), c.member.Settle(tx, fx, g))
	})
}

func (c *Groups) fetchBeforeErasing(ctx context.Context, e store.GroupTask) error {
	if c.member.IsStranded(e.Group) {
		return nil
	}
	fctx, stop := stall.WithTimeout(ctx, member.RequestTimeout)
	defer stop()
	if err := c.member.CatchUp(fctx, e.Group); err != nil {
		return errors.Join(err, ctx.Err())
	}
	if err := c.takeover.LearnActive(fctx, e.Group); err != nil {
		return err
	}
	if err := c.admin.AwaitRequests(fctx, e.Group, c.core.NowMS().Sub(e.Due)); err != nil {
		return err
	}
	return c.takeover.CheckProposed(ctx, e.Group)
}

// tasks returns the tables of all packages.
func (c *Groups) tasks() []member.Tasks {
	own := member.Tasks{member.TaskErase: c.eraseGroup, member.TaskWarning: c.recheckWarning, markerDoubted: nil}
	return []member.Tasks{c.member.Tasks(), c.advisor.Tasks(), c.successors.Tasks(), c.messages.Tasks(), c.admin.Tasks(),
		c.join.Tasks(), c.rebase.Tasks(), c.backfill.Tasks(), c.pins.Tasks(), c.takeover.Tasks(), own}
}
