package takeover

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/membership"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/client/internal/succession"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/stall"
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

// mostLogsLack reports whether most replicas show a log in which no admin's commit matches. One node could withhold or
// misdate commits.
func (c *TakeOvers) mostLogsLack(ctx context.Context, id ident.GroupID, key private.Key, match func(unixms.Time) bool) (bool,
	error) {
	w, err := c.Mailbox(id)
	if err != nil {
		return false, err
	}
	lack, have := 0, 0
	var failed error
	for range member.LogWitnesses {
		c.Core.Net.Elsewhere(w.ID)
		log, err := w.FetchLog(ctx, member.SeedKey{Seed: key}, 0, 0)
		switch {
		case member.UnlessUnknownKey(err) != nil:
			failed = err
		case err != nil, len(log) == 0, slices.ContainsFunc(member.AdminCommits(log...), match):
			have++
		default:
			lack++
		}
	}
	if 2*max(lack, have) <= member.LogWitnesses {
		return false, failed
	}
	return lack > have, nil
}

// TakeOver announces that this account takes over a group whose admins are gone. It returns when the announcement is in
// the group's mailbox. This device completes the take-over when it runs between succession.Notice and succession.Lapse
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
	id = c.Resolve(id)
	if err := c.CatchUp(ctx, id); err != nil {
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
	absent, err := c.mostLogsLack(ctx, id, s.ReadKey(), func(at unixms.Time) bool { return now.Sub(at) < absence })
	if err != nil {
		return err
	}
	if !absent {
		return fault.New(fault.Denied, op, "an admin has been active in the last %d days: ask them to promote you",
			absence/member.Day).Because(reason.AdminActive)
	}
	err = c.Core.Update(func(tx *store.Tx, fx *core.Effects) error {
		taskTakeOver.Set(tx, id, c.After(succession.Notice+claimMargin))
		c.WakeScheduler()
		return c.say(tx, fx, id, fmt.Sprintf("No admin has been active for %d days, so I am taking over this group. "+
			"That takes effect in 7 days, unless an admin returns.", absence/member.Day), true)
	})
	if err != nil {
		return err
	}
	return c.awaitClaim(ctx, id)
}

// claimMargin allows for the clocks of the claimant and of the nodes that stamp its claim and its invitations.
const claimMargin = 10 * time.Minute

// say queues a text about a take-over. Releases that know nothing of take-overs show it too.
func (c *TakeOvers) say(tx *store.Tx, fx *core.Effects, id ident.GroupID, text string, claim bool) error {
	g, err := c.Get(tx, id)
	if err != nil {
		return err
	}
	m := conv.Outgoing{Text: text, Automatic: true}
	rand.Read(m.ID[:])
	_, err = c.messages.QueueText(tx, fx, g, m, claim)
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
				return fault.New(fault.Exists, op, "%s is taking it over already", c.NameOf(tx, claim.By)).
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
		if _, cause := c.Core.Link.Get(); cause != nil {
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

// completeTakeOver runs taskTakeOver: it creates the successor and invites all members, unless the claim has ended.
func (c *TakeOvers) completeTakeOver(ctx context.Context, e store.GroupTask) error {
	within, stop := stall.WithTimeout(ctx, member.RequestTimeout)
	defer stop()
	if err := c.CatchUp(within, e.Group); err != nil {
		return err
	}
	s, watch := c.stateOf(e.Group)
	now := c.Core.NowMS()
	claim, pending := watch.Pending(now.Add(claimMargin))
	switch {
	case s == nil || claim.By != c.Core.Me || claim.At <= watch.Active || c.Resolve(e.Group) != e.Group:
		return c.endTakeOver(e, "", "")
	case !pending:
		return c.endTakeOver(e, reason.TakeOverLapsed,
			"your take-over has lapsed, because this device was offline in its second week: start it again")
	case now < claim.Due().Add(claimMargin): // the announcement was delayed
		return c.UpdateForTask(e, func(tx *store.Tx, _ *member.Group) error {
			taskTakeOver.Set(tx, e.Group, c.After(claim.Due().Add(claimMargin).Sub(now)))
			return tx.Err()
		})
	}
	since := claim.At.Add(-succession.Absence(c.Core.Keep()))
	absent, err := c.mostLogsLack(ctx, e.Group, s.ReadKey(), func(at unixms.Time) bool { return at > since })
	if err != nil {
		return err
	}
	if !absent {
		return c.endTakeOver(e, reason.TakeOverEnded, "an admin has been active, so you do not take over")
	}
	genesis, err := groups.NewGenesis(rand.Reader)
	if err != nil {
		return err
	}
	defer genesis.Wipe()
	if err := c.link(ctx, e.Group, genesis.Group()); err != nil {
		return err
	}
	return c.admin.Found(ctx, genesis, s.Info(), s.Form(), func(tx *store.Tx, fx *core.Effects, g *member.Group) error {
		taskTakeOver.Drop(tx, e.Group)
		err := c.say(tx, fx, e.Group, "I have taken over this group. If you now see a second group of this name, "+
			"the conversation continues there.", false)
		return errors.Join(err, c.carryOver(tx, g, s))
	})
}

func (c *TakeOvers) endTakeOver(e store.GroupTask, id reason.ID, why string) error {
	return c.RunIfUnchanged(e, func(tx *store.Tx, fx *core.Effects, g *member.Group) error {
		taskTakeOver.Drop(tx, g.ID)
		if why != "" {
			c.EmitNotice(fx, g, why, reason.Of(id))
		}
		return tx.Err()
	})
}

// carryOver queues the changes that give a successor the members and bans of old.
func (c *TakeOvers) carryOver(tx *store.Tx, g *member.Group, old *groups.State) error {
	var members []ident.AccountID
	for _, m := range old.Members() {
		if m.Account != c.Core.Me {
			members = append(members, m.Account)
		}
	}
	// History covers the messages that this account writes before the invitations are committed.
	all, err := c.admin.WantInvitations(member.MaxHistory, members)
	if err != nil {
		return err
	}
	for banned := range slices.Chunk(old.Banned(), groups.MaxGuests) {
		all = append(all, member.WantChange(groups.Change{Kind: groups.KindRevokeInvite, Ban: true, Accounts: banned}))
	}
	for _, change := range all {
		if _, err := c.QueuePending(tx, g.ID, change); err != nil {
			return err
		}
	}
	return tx.Err()
}

// link records that a group continues another, and waits until the account's other devices can know that. They would
// otherwise show the successor as a conversation of its own.
func (c *TakeOvers) link(ctx context.Context, old, successor ident.GroupID) error {
	err := c.Core.Update(func(tx *store.Tx, fx *core.Effects) error {
		now := c.Core.NowMS()
		fx.Kick(c.Core.Me)
		return errors.Join(c.Core.Docs.Set(now, devicesync.GroupSuccessor, string(old[:]), successor[:]),
			c.Core.Docs.Set(now, devicesync.GroupPredecessor, string(successor[:]), old[:]), c.Core.SaveDocuments(tx))
	})
	if err != nil || !c.Core.Keys.ManyDevices() {
		return err
	}
	ctx, stop := stall.WithTimeout(ctx, member.RequestTimeout)
	defer stop()
	for {
		stored, dirty := c.Outbox.Removed.Watch(), 0
		err := c.Core.View(func(*store.Tx) error {
			dirty = c.Core.Docs.Dirty()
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

// Retire ends the account's membership in a group whose members have had the lifetime of mail to follow its successor.
// It leaves no note, because no admin would read it.
func (c *TakeOvers) Retire(tx *store.Tx, g *member.Group) error {
	successor, err := c.GetNewest(tx, g.ID)
	if err != nil || successor.ID == g.ID || c.Core.NowMS().Sub(successor.Since) < c.Core.LongKeep() {
		return err
	}
	g.EndTerm(membership.TermLeft)
	return c.EraseKeys(tx, g)
}
