package takeover

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/admin"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/groupchat/successor"
	"github.com/starling-swarm/starling/client/internal/membership"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/client/internal/succession"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/stall"
	"github.com/starling-swarm/starling/internal/unixms"
)

// The claimant creates the successor and commits its invitations before it stores the record. Members that follow the
// record can therefore be admitted even if this device is lost. Until then the successor is only proposed: it is hidden,
// and its invitations are not sent. Each step can be repeated after a crash.

// completeTakeOver runs taskTakeOver.
func (c *TakeOvers) completeTakeOver(ctx context.Context, e store.GroupTask) error {
	if err := c.successors.Look(ctx, e.Group, nil); err != nil {
		return err
	}
	s, watch := c.stateOf(e.Group)
	if s == nil || c.Resolve(e.Group) != e.Group {
		return c.finish(e, "", "")
	}
	now := c.Core.NowMS()
	announced, ok := watch.LastOf(c.Core.Me)
	_, pending := watch.Pending(now)
	switch {
	case c.announcing(e.Group):
		return c.postpone(e, now.Add(announceAgain))
	case !ok || announced.At <= watch.Active || pending && watch.Claims[len(watch.Claims)-1] != announced:
		return c.finish(e, "", "")
	case now.Add(succession.Margin).Sub(announced.At) >= succession.Lapse:
		return c.finish(e, reason.TakeOverLapsed,
			"your take-over has lapsed, because this device was offline in its second week: start it again")
	}
	claim, err := c.successors.Append(ctx, s, ident.GroupID{})
	if err != nil {
		return err
	}
	if due := max(claim.Due(), announced.Due()).Add(succession.Margin); now < due {
		return c.postpone(e, due)
	}
	id, err := c.prepare(ctx, founding{old: c.censusOf(s), key: s.SuccessionKey()})
	if err != nil {
		return err
	}
	absent, err := c.adminsAbsent(ctx, s, claim.At.Add(-succession.LeastAbsence))
	if err != nil {
		return err
	}
	if absent {
		if _, err := c.successors.Append(ctx, s, id); err != nil {
			return err
		}
		if err := c.successors.Look(ctx, e.Group, s.SuccessionKey()); err != nil {
			return err
		}
	}
	if c.Resolve(e.Group) != e.Group {
		return c.finish(e, "", "")
	}
	if absent { // the next run finds the commit that has voided the record, if there is one
		return c.postpone(e, now.Add(announceAgain))
	}
	return c.finish(e, reason.TakeOverEnded, "an admin has been active, so you do not take over")
}

// announcing reports whether the text that announces a claim has yet to be stored.
func (c *TakeOvers) announcing(id ident.GroupID) (queued bool) {
	_ = c.Core.View(func(tx *store.Tx) error { // the caller's next transaction reports a failure
		queued = slices.ContainsFunc(tx.DeliveriesTo(id.Key(), store.DeliveryGroup), func(delivery store.Delivery) bool {
			body, ok := content.DecodeBody(delivery.Body)
			return ok && body.GetTakeOver()
		})
		return nil
	})
	return queued
}

func (c *TakeOvers) postpone(e store.GroupTask, until unixms.Time) error {
	return c.UpdateForTask(e, func(tx *store.Tx, _ *member.Group) error {
		taskTakeOver.Set(tx, e.Group, until)
		return tx.Err()
	})
}

// founded returns a group that this account has created as a successor of old and is an admin of, or nil.
func (c *TakeOvers) founded(tx *store.Tx, old ident.GroupID) *member.Group {
	if all := c.allFounded(tx, old); len(all) > 0 {
		return all[0]
	}
	return nil
}

// allFounded returns all such groups on this cluster. There are several if devices have raced.
func (c *TakeOvers) allFounded(tx *store.Tx, old ident.GroupID) (all []*member.Group) {
	for g := range c.Stored(tx) {
		earlier, ok := c.Linked(tx, devicesync.GroupPredecessor, g.ID)
		if ok && earlier == old && g.Admin() && g.Joined() == 1 && !c.Disowned(tx, g.ID) && !c.Stranded(tx, g.ID) {
			all = append(all, g)
		}
	}
	return all
}

// A founding describes the successor that this device is to create.
type founding struct {
	old     *groups.Census
	key     *groups.SuccessionKey // of the log that will record it
	without []ident.AccountID     // members of old who are not invited
	doubted []ident.AccountID     // set by prepare
}

// prepare returns a proposed successor whose log has the members and bans of its predecessor.
func (c *TakeOvers) prepare(ctx context.Context, f founding) (id ident.GroupID, err error) {
	f.doubted, err = c.doubted(ctx, f.old)
	if err != nil {
		return id, err
	}
	exists := false
	err = c.Core.Update(func(tx *store.Tx, _ *core.Effects) error {
		g := c.founded(tx, f.old.Group)
		if g == nil {
			return tx.Err()
		}
		id, exists = g.ID, true
		return c.carryOver(tx, g, f)
	})
	if err == nil && !exists {
		id, err = c.found(ctx, f)
	}
	if err != nil {
		return id, err
	}
	var changes []store.GroupChange
	if err := c.Core.View(func(tx *store.Tx) error {
		changes = tx.GroupChanges(id)
		return tx.Err()
	}); err != nil {
		return id, core.WrapStoreError(err)
	}
	c.Kick(id)
	for _, ch := range changes {
		within, stop := stall.WithTimeout(ctx, member.RequestTimeout)
		err := c.WaitChange(within, id, ch.N)
		stop()
		if err != nil {
			return id, err
		}
	}
	return id, c.successors.AwaitDocuments(ctx)
}

// found creates a proposed successor.
func (c *TakeOvers) found(ctx context.Context, f founding) (id ident.GroupID, err error) {
	genesis, err := groups.NewGenesis(rand.Reader)
	if err != nil {
		return id, err
	}
	defer genesis.Wipe()
	id = genesis.Group()
	err = c.Core.Update(func(tx *store.Tx, _ *core.Effects) error {
		return errors.Join(c.successors.Propose(tx, f.key, id), c.Core.SaveDocuments(tx))
	})
	if err != nil {
		return id, err
	}
	if err := c.successors.AwaitDocuments(ctx); err != nil {
		return id, err
	}
	return id, c.admin.Found(ctx, genesis, f.old.Info, f.old.Form, func(tx *store.Tx, _ *core.Effects, g *member.Group) error {
		return c.carryOver(tx, g, f)
	})
}

// carryOver queues the changes that give a successor the members, standing guests and bans that it lacks.
func (c *TakeOvers) carryOver(tx *store.Tx, g *member.Group, f founding) error {
	if len(tx.GroupChanges(g.ID)) > 0 {
		return tx.Err()
	}
	if c.Stranded(tx, f.old.Group) {
		if err := errors.Join(c.oweRoles(tx, g, f.old, groups.Moderator), c.Core.SaveDocuments(tx)); err != nil {
			return err
		}
	}
	invited, banned := g.State.Invited(), g.State.Banned()
	revived := c.RevivedBefore(tx, g.ID)
	var trusted, asking []ident.AccountID
	for _, id := range c.guestsOf(f.old) {
		switch {
		case slices.Contains(invited, id), slices.Contains(f.without, id), slices.Contains(revived, id):
		case slices.Contains(f.doubted, id):
			asking = append(asking, id)
		default:
			trusted = append(trusted, id)
		}
	}
	all, err := c.admin.WantStanding(member.MaxHistory, trusted)
	if err != nil {
		return err
	}
	unsent, err := c.admin.WantStanding(member.MaxHistory, asking)
	if err != nil {
		return err
	}
	for _, change := range unsent {
		change.Seed = nil
		all = append(all, change)
	}
	bans := slices.DeleteFunc(slices.Clone(f.old.Banned), func(id ident.AccountID) bool { return slices.Contains(banned, id) })
	for some := range slices.Chunk(bans, groups.MaxGuests) {
		all = append(all, member.WantChange(groups.Change{Kind: groups.KindRevokeInvite, Ban: true, Accounts: some}))
	}
	for _, change := range all {
		if _, err := c.QueuePending(tx, g.ID, change); err != nil {
			return err
		}
	}
	return tx.Err()
}

// finish ends taskTakeOver, with a notice unless why is empty. If this account's record counts, the members are told.
func (c *TakeOvers) finish(e store.GroupTask, id reason.ID, why string) error {
	return c.RunIfUnchanged(e, func(tx *store.Tx, fx *core.Effects, old *member.Group) error {
		taskTakeOver.Drop(tx, old.ID)
		if why != "" {
			c.EmitNotice(tx, fx, old, why, reason.Of(id))
		}
		g := c.founded(tx, old.ID)
		if g == nil {
			return tx.Err()
		}
		if c.Proposed(tx, g.ID) { // a record may be in flight, so Retire ends it later; its guests would then ask
			admin.DropInvitations(tx, g)
			return tx.Err()
		}
		if err := c.admin.ReleaseInvitations(tx, fx, g); err != nil {
			return err
		}
		return c.say(tx, fx, old.ID, content.TakenOverText)
	})
}

// CheckProposed looks for the record of a proposed successor. Call it before Retire.
func (c *TakeOvers) CheckProposed(ctx context.Context, id ident.GroupID) error {
	var p successor.Pointer
	proposed := false
	if err := c.Core.View(func(tx *store.Tx) error {
		pointer, _ := c.Core.Docs(tx).Get(devicesync.GroupPointer, string(id[:]))
		if c.Proposed(tx, id) {
			p, proposed = successor.DecodePointer(pointer)
		}
		return nil
	}); err != nil {
		return core.WrapStoreError(err)
	}
	if !proposed {
		return nil
	}
	return c.successors.Look(ctx, p.Key.Group, p.Key)
}

// Retire ends the account's membership in a group whose members have had the lifetime of mail to follow its successor,
// and in a proposed successor whose claim has lapsed. It leaves no note, because no admin would read it.
func (c *TakeOvers) Retire(tx *store.Tx, g *member.Group) error {
	newest, err := c.GetNewest(tx, g.ID)
	if err != nil {
		return err
	}
	if earlier, ok := c.StrandedPredecessor(tx, g.ID); ok && !c.Replaced(tx, earlier) {
		return nil // no claim lapses here, so a record may name g at any time
	}
	switch age := c.Core.NowMS().Sub(newest.Since); {
	case newest.ID != g.ID && age >= c.Core.LongKeep():
	case c.Proposed(tx, g.ID) && age >= succession.Lapse:
		admin.DropInvitations(tx, g)
	default:
		return nil
	}
	g.EndTerm(membership.TermLeft)
	return c.EraseKeys(tx, g)
}
