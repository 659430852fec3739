package takeover

import (
	"context"
	"crypto/rand"
	"time"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/client/internal/succession"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/unixms"
)

// stateOf returns a copy of a group's state, or nil if the account is no member with keys, and its watch. The caller's
// next transaction reports a failure of the store.
func (c *TakeOvers) stateOf(id ident.GroupID) (s *groups.State, w succession.Watch) {
	_ = c.Core.View(func(tx *store.Tx) error {
		if g, err := c.Get(tx, id); err == nil && g.Opens() {
			s, w = g.State.Clone(), member.WatchOf(tx, id).Watch
		}
		return nil
	})
	return s, w
}

// adminsAbsent reports whether most replicas show no commit of an admin after a time.
func (c *TakeOvers) adminsAbsent(ctx context.Context, s *groups.State, since unixms.Time) (bool, error) {
	return c.successors.MostLogs(ctx, s.Group(), s.ReadKey(), func(log []envelope.Envelope) bool {
		return log != nil && member.LastActive(log...) <= since
	})
}

// TakeOver announces that this account takes over a group whose admins are gone. It returns when the nodes have stored the
// announcement. This device completes the take-over when it runs between succession.Notice and succession.Lapse
// from then. It needs Run. Errors: Denied (not a member, an admin is active, or the group is public), Exists (this
// account is an admin, or another member was first), Unavailable.
func (c *TakeOvers) TakeOver(ctx context.Context, id ident.GroupID) error {
	const op = "take over group"
	if err := c.Core.Keys.CheckActive(op); err != nil {
		return err
	}
	if err := c.Core.WaitOnline(ctx); err != nil {
		return err
	}
	if newest := c.Resolve(id); c.IsStranded(newest) {
		return c.insist(ctx, newest)
	}
	if err := c.successors.Look(ctx, c.Resolve(id), nil); err != nil {
		return err
	}
	id = c.Resolve(id)
	if err := c.CatchUp(ctx, id); err != nil {
		return err
	}
	if err := c.Core.RefreshLimits(ctx); err != nil { // an announcement cannot be taken back
		return err
	}
	s, watch := c.stateOf(id)
	now, absence := c.Core.NowMS(), succession.Absence(c.Core.Keep())
	switch _, pending := watch.Pending(now); {
	case s == nil:
		return fault.New(fault.Denied, op, "this account is not a member, or this device lacks the group's keys").
			Because(reason.NotMember)
	case s.Admin():
		return fault.New(fault.Exists, op, "this account is an admin already")
	case s.Form() == groups.FormPublic:
		return fault.New(fault.Denied, op, "anyone can join a public group, so it cannot be taken over: create a new one")
	case pending:
		return c.awaitClaim(ctx, id)
	}
	absent, err := c.adminsAbsent(ctx, s, now.Add(-absence))
	if err != nil {
		return err
	}
	if !absent {
		return fault.New(fault.Denied, op, "an admin has been active in the last %d days: ask them to promote you",
			absence/member.Day).Because(reason.AdminActive)
	}
	err = c.Core.Update(func(tx *store.Tx, fx *core.Effects) error {
		taskTakeOver.Set(tx, id, c.After(announceAgain))
		return c.say(tx, fx, id, content.ClaimText(uint16(absence/member.Day)))
	})
	if err != nil {
		return err
	}
	if err := c.awaitClaim(ctx, id); err != nil {
		return err
	}
	_, err = c.successors.Append(ctx, s, ident.GroupID{})
	return err
}

// announceAgain is the time after which taskTakeOver finishes an announcement that was interrupted.
const announceAgain = time.Minute

// say queues a text about a take-over. Releases that know nothing of take-overs show it too.
func (c *TakeOvers) say(tx *store.Tx, fx *core.Effects, id ident.GroupID, text string) error {
	g, err := c.Get(tx, id)
	if err != nil {
		return err
	}
	m := conv.Outgoing{Text: text, Automatic: true}
	rand.Read(m.ID[:])
	_, err = c.messages.QueueText(tx, fx, g, m, true)
	return err
}

// awaitClaim waits until a group has a pending claim. Errors: Exists (it is another member's), Denied (an admin has
// returned), Unavailable.
func (c *TakeOvers) awaitClaim(ctx context.Context, id ident.GroupID) error {
	const op = "take over group"
	for {
		moved, changed := c.Moved.Watch(), c.Core.Link.Changed.Watch()
		waits := false
		err := c.Core.View(func(tx *store.Tx) error {
			w, now := member.WatchOf(tx, id), c.Core.NowMS()
			claim, pending := w.Pending(now)
			switch {
			case pending && claim.By != c.Core.Me:
				return fault.New(fault.Exists, op, "%s is taking it over already", c.NameOf(tx, id, claim.By)).
					Because(reason.TakenOver)
			case !pending && w.Active != 0 && !w.Abandoned(now, c.Core.Keep()):
				return fault.New(fault.Denied, op, "an admin has just returned").Because(reason.AdminActive)
			}
			waits = !pending
			return nil
		})
		if err != nil || !waits {
			return err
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
