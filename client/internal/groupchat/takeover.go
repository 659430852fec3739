package groupchat

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/client/internal/succession"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/stall"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Package succession has the rules of a take-over. This file watches the admins and makes a claim, and
// takeover_follow.go follows one.

// watchNote is the JSON of markerWatch.
type watchNote struct {
	succession.Watch
	Told unixms.Time `json:",omitempty"` // the value of Active for which the user was told that the admins are gone
}

// watchOf returns the note of markerWatch, which is zero until an admin's commit is known.
func watchOf(tx *store.Tx, id ident.GroupID) watchNote {
	w, _ := markerWatch.Note(tx, id)
	return w
}

// adminCommits returns the times at which the commits that admins have signed were stored.
func adminCommits(log ...envelope.Envelope) (times []unixms.Time) {
	for _, e := range log {
		if c, err := envelope.DecodeCommit(e.Body); err == nil && c.Kind != envelope.CommitJoin {
			times = append(times, e.StoredAt)
		}
	}
	return times
}

// lastActive returns the time of the newest commit of an admin, or 0.
func lastActive(log ...envelope.Envelope) unixms.Time {
	return slices.Max(append(adminCommits(log...), 0))
}

// noteActive records that an admin was active at a time, which ends a pending claim.
func (c *Groups) noteActive(tx *store.Tx, fx *core.Effects, g *group, at unixms.Time) {
	w := watchOf(tx, g.ID)
	if at == 0 || g.state.Form() == groups.FormPublic {
		return
	}
	claim, was := w.Pending(at)
	w.Active = at
	markerWatch.SetNote(tx, g.ID, store.Held, w)
	if _, is := w.Pending(at); was && !is && at <= claim.Due() {
		c.emitNotice(fx, g, "an admin has returned, so "+c.nameOf(tx, claim.By)+" does not take over",
			reason.Of(reason.TakeOverEnded))
	}
}

// noteClaim applies a member's announcement that it takes over.
func (c *Groups) noteClaim(tx *store.Tx, fx *core.Effects, g *group, claim succession.Claim) {
	w := watchOf(tx, g.ID)
	if g.state.Form() != groups.FormPublic && w.Add(claim, c.core.Keep()) {
		markerWatch.SetNote(tx, g.ID, store.Held, w)
		c.changed(fx, g.ID)
	}
}

// abandoned reports whether no admin had been active for long when this device last had all of g's messages.
func (c *Groups) abandoned(tx *store.Tx, g *group) bool {
	return g.opens() && !g.admin() && watchOf(tx, g.ID).Abandoned(lastCurrent(tx, g.ID), c.core.Keep())
}

// tellAbandoned notifies the user once that a group's admins are gone.
func (c *Groups) tellAbandoned(tx *store.Tx, fx *core.Effects, g *group) {
	w := watchOf(tx, g.ID)
	if w.Told == w.Active || !c.abandoned(tx, g) || c.replaced(tx, g.ID) {
		return
	}
	w.Told = w.Active
	markerWatch.SetNote(tx, g.ID, store.Held, w)
	c.emitNotice(fx, g, fmt.Sprintf("no admin has been active for %d days: a member can take over",
		c.core.NowMS().Sub(w.Active)/groupDay), reason.Of(reason.GroupAbandoned))
}

// learnActive reads the log of a group that this device entered before it watched admins.
func (c *Groups) learnActive(ctx context.Context, id ident.GroupID) error {
	s, known := c.stateOf(id)
	if s == nil || known.Active != 0 || s.Form() == groups.FormPublic {
		return nil
	}
	w, err := c.passingWorker(id)
	if err != nil {
		return err
	}
	log, err := w.fetchLog(ctx, seedKey{s.ReadKey()}, 0, 0)
	if err != nil {
		return err
	}
	return w.note(func(tx *store.Tx, fx *core.Effects, g *group) {
		if g.opens() && watchOf(tx, id).Active == 0 {
			c.noteActive(tx, fx, g, lastActive(log...))
			c.tellAbandoned(tx, fx, g)
		}
	})
}

// stateOf returns a copy of a group's state, or nil if the account is no member with keys, and its watch. The caller's
// next transaction reports a failure of the store.
func (c *Groups) stateOf(id ident.GroupID) (s *groups.State, w succession.Watch) {
	_ = c.core.View(func(tx *store.Tx) error {
		if g, err := c.get(tx, id); err == nil && g.opens() {
			s, w = g.state.Clone(), watchOf(tx, id).Watch
		}
		return nil
	})
	return s, w
}

// mostLogsLack reports whether most replicas show a log in which no admin's commit matches. One node could withhold or
// misdate commits.
func (c *Groups) mostLogsLack(ctx context.Context, id ident.GroupID, key private.Key, match func(unixms.Time) bool) (bool,
	error) {
	w, err := c.passingWorker(id)
	if err != nil {
		return false, err
	}
	lack, have := 0, 0
	var failed error
	for range logWitnesses {
		c.core.Net.Elsewhere(w.mailbox)
		log, err := w.fetchLog(ctx, seedKey{key}, 0, 0)
		switch {
		case unlessUnknownKey(err) != nil:
			failed = err
		case err != nil, len(log) == 0, slices.ContainsFunc(adminCommits(log...), match):
			have++
		default:
			lack++
		}
	}
	if 2*max(lack, have) <= logWitnesses {
		return false, failed
	}
	return lack > have, nil
}

// TakeOver announces that this account takes over a group whose admins are gone. It returns when the announcement is in
// the group's mailbox. This device completes the take-over when it runs between succession.Notice and succession.Lapse
// from then. It needs Run. Errors: Denied (not a member, an admin is active, or the group is public), Exists (this
// account is an admin, or another member was first), Unavailable.
func (c *Groups) TakeOver(ctx context.Context, id ident.GroupID) error {
	const op = "take over group"
	if err := c.core.Keys.CheckActive(op); err != nil {
		return err
	}
	if err := c.core.WaitOnline(ctx); err != nil {
		return err
	}
	id = c.newest(id)
	if err := c.catchUp(ctx, id); err != nil {
		return err
	}
	s, watch := c.stateOf(id)
	now, absence := c.core.NowMS(), succession.Absence(c.core.Keep())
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
			absence/groupDay).Because(reason.AdminActive)
	}
	err = c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		taskTakeOver.Set(tx, id, c.after(succession.Notice+claimMargin))
		c.WakeScheduler()
		return c.say(tx, fx, id, fmt.Sprintf("No admin has been active for %d days, so I am taking over this group. "+
			"That takes effect in 7 days, unless an admin returns.", absence/groupDay), true)
	})
	if err != nil {
		return err
	}
	return c.awaitClaim(ctx, id)
}

// claimMargin allows for the clocks of the claimant and of the nodes that stamp its claim and its invitations.
const claimMargin = 10 * time.Minute

// say queues a text about a take-over. Releases that know nothing of take-overs show it too.
func (c *Groups) say(tx *store.Tx, fx *core.Effects, id ident.GroupID, text string, claim bool) error {
	g, err := c.get(tx, id)
	if err != nil {
		return err
	}
	m := conv.Outgoing{Text: text, Automatic: true}
	rand.Read(m.ID[:])
	_, err = c.queueText(tx, fx, g, m, claim)
	return err
}

// awaitClaim waits until a group has a pending claim. Errors: Exists (it is another member's), Denied (an admin has
// returned), Unavailable.
func (c *Groups) awaitClaim(ctx context.Context, id ident.GroupID) error {
	const op = "take over group"
	for {
		moved, changed := c.Moved.Watch(), c.core.Link.Changed.Watch()
		waits := false
		err := c.core.View(func(tx *store.Tx) error {
			w, now := watchOf(tx, id), c.core.NowMS()
			claim, pending := w.Pending(now)
			switch {
			case pending && claim.By != c.core.Me:
				return fault.New(fault.Exists, op, "%s is taking it over already", c.nameOf(tx, claim.By)).
					Because(reason.TakenOver)
			case !pending && w.Active != 0 && !w.Abandoned(now, c.core.Keep()):
				return fault.New(fault.Denied, op, "an admin has just returned").Because(reason.AdminActive)
			}
			waits = !pending
			return nil
		})
		if err != nil || !waits {
			return err
		}
		if _, cause := c.core.Link.Get(); cause != nil {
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
func (c *Groups) completeTakeOver(ctx context.Context, e store.GroupTask) error {
	within, stop := stall.WithTimeout(ctx, requestTimeout)
	defer stop()
	if err := c.catchUp(within, e.Group); err != nil {
		return err
	}
	s, watch := c.stateOf(e.Group)
	now := c.core.NowMS()
	claim, pending := watch.Pending(now.Add(claimMargin))
	switch {
	case s == nil || claim.By != c.core.Me || claim.At <= watch.Active || c.newest(e.Group) != e.Group:
		return c.endTakeOver(e, "", "")
	case !pending:
		return c.endTakeOver(e, reason.TakeOverLapsed,
			"your take-over has lapsed, because this device was offline in its second week: start it again")
	case now < claim.Due().Add(claimMargin): // the announcement was delayed
		return c.task(e, func(tx *store.Tx, _ *group) error {
			taskTakeOver.Set(tx, e.Group, c.after(claim.Due().Add(claimMargin).Sub(now)))
			return tx.Err()
		})
	}
	since := claim.At.Add(-succession.Absence(c.core.Keep()))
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
	return c.found(ctx, genesis, s.Info(), s.Form(), func(tx *store.Tx, fx *core.Effects, g *group) error {
		taskTakeOver.Drop(tx, e.Group)
		err := c.say(tx, fx, e.Group, "I have taken over this group. If you now see a second group of this name, "+
			"the conversation continues there.", false)
		return errors.Join(err, c.carryOver(tx, g, s))
	})
}

func (c *Groups) endTakeOver(e store.GroupTask, id reason.ID, why string) error {
	return c.runIfUnchanged(e, func(tx *store.Tx, fx *core.Effects, g *group) error {
		taskTakeOver.Drop(tx, g.ID)
		if why != "" {
			c.emitNotice(fx, g, why, reason.Of(id))
		}
		return tx.Err()
	})
}

// carryOver queues the changes that give a successor the members and bans of old.
func (c *Groups) carryOver(tx *store.Tx, g *group, old *groups.State) error {
	var members []ident.AccountID
	for _, m := range old.Members() {
		if m.Account != c.core.Me {
			members = append(members, m.Account)
		}
	}
	// History covers the messages that this account writes before the invitations are committed.
	all, err := c.wantInvitations(maxHistory, members)
	if err != nil {
		return err
	}
	for banned := range slices.Chunk(old.Banned(), groups.MaxGuests) {
		all = append(all, wantChange(groups.Change{Kind: groups.KindRevokeInvite, Ban: true, Accounts: banned}))
	}
	for _, change := range all {
		if _, err := c.queuePending(tx, g.ID, change); err != nil {
			return err
		}
	}
	return tx.Err()
}
