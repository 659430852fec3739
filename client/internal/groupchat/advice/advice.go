// Package advice finds what an admin should do so that a group keeps two active admins. It changes no role by itself.
//
// Only a sole admin has spare keys. One who shares the role and loses her devices needs another admin to readmit her, so a
// second admin who has stopped using the app is worse than none.
package advice

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/stall"
	"github.com/starling-swarm/starling/internal/unixms"
)

const (
	// largerGroup is the number of members from which a sole admin is asked to name a second.
	largerGroup = 5
	// adminSilence is the time without a commit or a new leaf key after which an admin is inactive. A device in use changes
	// its leaf key weekly.
	adminSilence = 30 * member.Day
	// roleOfferLife is the time for which a readmitted admin is offered the role.
	roleOfferLife = 30 * member.Day
)

// An Advisor watches the admins of an account's groups.
type Advisor struct{ *member.Engine }

// New returns an Advisor.
func New(e *member.Engine) *Advisor { return &Advisor{e} }

// Advice lists what an admin should do so that the group has two active admins.
type Advice struct {
	SecondAdmin   bool              // name one
	Inactive      []ident.AccountID // all other admins, if none of them is active
	InactiveSince time.Time
	Former        []ident.AccountID // members who were admins until they had to be readmitted
}

// adminHistoryOf returns the note of markerAdmins, or false unless that includes exactly the commits that g has applied.
func adminHistoryOf(tx *store.Tx, g *member.Group) (adminHistory, bool) {
	h, ok := markerAdmins.Note(tx, g.ID)
	_, head := g.State.Head()
	return h, ok && h.Head == head
}

// NoteLeafSent notes that an account's new leaf key was stored for the admins at a time. In a large group it can wait for
// months to be committed.
func (c *Advisor) NoteLeafSent(tx *store.Tx, fx *core.Effects, g *member.Group, id ident.AccountID, at unixms.Time) {
	m := g.State.Member(id)
	if m == nil || m.Role != groups.Admin || id == c.Core.Me {
		return
	}
	last, _ := markerLeafSent.For(id).Note(tx, g.ID)
	markerLeafSent.For(id).SetNote(tx, g.ID, store.Held, max(last, at))
	c.Changed(tx, fx, g.ID)
}

// lastActive returns the time of the newest sign of the other admins.
func lastActive(tx *store.Tx, g *member.Group, h adminHistory, others []ident.AccountID) (at unixms.Time) {
	for _, id := range others {
		sent, _ := markerLeafSent.For(id).Note(tx, g.ID)
		at = max(at, h.Active[id], sent)
	}
	for _, ask := range tx.GroupAsks(g.ID) { // they may have been stored before activity was recorded
		if member.OfLeaf(&ask) && slices.Contains(others, ask.Account) {
			at = max(at, ask.At)
		}
	}
	return at
}

// Advise returns the advice for g, which is empty unless this account is an admin.
func (c *Advisor) Advise(tx *store.Tx, g *member.Group) (a Advice) {
	if !g.Admin() || c.Stranded(tx, g.ID) || c.Replaced(tx, g.ID) {
		return a
	}
	h, ok := adminHistoryOf(tx, g)
	if !ok {
		return a
	}
	subject, members := string(g.ID[:]), g.State.Members()
	declined := unixms.Time(c.Core.Docs(tx).Number(devicesync.GroupRolesDeclined, subject))
	for _, m := range members {
		if at := h.Former[m.Account]; at > declined && c.Core.NowMS().Sub(at) < roleOfferLife {
			a.Former = append(a.Former, m.Account)
		}
	}
	others := otherAdmins(g.State)
	if len(others) == 0 {
		a.SecondAdmin = len(members) >= largerGroup && len(a.Former) == 0 && !c.adminsChosen(tx, g.ID)
		return a
	}
	// A device that was offline knows nothing about the time since it last had all commits.
	if since := lastActive(tx, g, h, others); member.LastCurrent(tx, g.ID).Sub(since) >= adminSilence {
		a.Inactive = others
		a.InactiveSince = since.Time()
	}
	return a
}

func (c *Advisor) adminsChosen(tx *store.Tx, id ident.GroupID) bool {
	b, _ := c.Core.Docs(tx).Get(devicesync.GroupAdminsChosen, string(id[:]))
	return devicesync.IsTrue(b)
}

func (c *Advisor) setAdminsChosen(tx *store.Tx, id ident.GroupID) error {
	if c.adminsChosen(tx, id) {
		return nil
	}
	return c.Core.Docs(tx).Set(c.Core.NowMS(), devicesync.GroupAdminsChosen, string(id[:]), devicesync.Bool(true))
}

// DismissAdvice ends the question for a second admin and the present offers of roles, on all devices of the account. Errors:
// NotFound, Denied (not an admin, or this device was revoked).
func (c *Advisor) DismissAdvice(ctx context.Context, id ident.GroupID) error {
	const op = "dismiss advice"
	if err := errors.Join(ctx.Err(), c.Core.Keys.CheckActive(op)); err != nil {
		return err
	}
	return c.Core.Update(func(tx *store.Tx, fx *core.Effects) error {
		g, err := c.GetNewest(tx, id)
		if err != nil {
			return err
		}
		if !g.Admin() {
			return fault.New(fault.Denied, op, "this account is not an admin").Because(reason.NotAdmin)
		}
		h, _ := adminHistoryOf(tx, g)
		for _, who := range c.Advise(tx, g).Former {
			if err := c.Core.Docs(tx).Raise(devicesync.GroupRolesDeclined, string(g.ID[:]), uint64(h.Former[who])); err != nil {
				return err
			}
		}
		if err := c.setAdminsChosen(tx, g.ID); err != nil {
			return err
		}
		c.Changed(tx, fx, g.ID)
		return c.Core.SaveDocuments(tx)
	})
}

// NoteAdmins updates markerAdmins with the commit e that was just applied. b is the group before it. The caller must save
// the documents.
func (c *Advisor) NoteAdmins(tx *store.Tx, fx *core.Effects, g *member.Group, b member.Before, e envelope.Envelope) error {
	if !g.Admin() {
		markerAdmins.Drop(tx, g.ID)
		return tx.Err()
	}
	d, err := g.State.Describe(e.Body)
	ownRoleChange := err == nil && d.Kind == groups.KindRole && d.Author == c.Core.Me
	if ownRoleChange && len(adminsOf(b.Members)) != len(adminsOf(g.State.Members())) {
		if err := c.setAdminsChosen(tx, g.ID); err != nil {
			return err
		}
	}
	h, ok := markerAdmins.Note(tx, g.ID)
	if err != nil || !ok || h.Head != b.Head {
		taskAdmins.Set(tx, g.ID, c.Core.NowMS())
		return tx.Err()
	}
	h.apply(d, e.StoredAt, b.Members, g.State.Members())
	markerAdmins.SetNote(tx, g.ID, store.Held, h)
	c.WatchAdmins(tx, g)
	if d.Void || d.Kind != groups.KindAdd {
		return tx.Err()
	}
	for _, id := range c.Advise(tx, g).Former {
		if g.State.Member(id).Joined == d.Index {
			name := c.NameOf(tx, g.ID, id)
			c.EmitNotice(tx, fx, g, name+" was an admin, and was readmitted as an ordinary member: promote them if you are sure "+
				"that it is them", reason.Of(reason.GroupAdminReturned, "name", name))
		}
	}
	return tx.Err()
}

// WatchAdmins schedules taskAdmins for the first time at which it can have something to do.
func (c *Advisor) WatchAdmins(tx *store.Tx, g *member.Group) {
	if !g.Admin() {
		return
	}
	h, ok := adminHistoryOf(tx, g)
	if !ok {
		taskAdmins.Set(tx, g.ID, c.Core.NowMS())
		return
	}
	others := otherAdmins(g.State)
	since := lastActive(tx, g, h, others)
	if len(others) == 0 || h.Told == since {
		taskAdmins.Drop(tx, g.ID)
		return
	}
	taskAdmins.Set(tx, g.ID, since.Add(adminSilence+member.CurrentPrecision))
}

// checkAdmins runs taskAdmins. It reads the whole log only if markerAdmins has not followed it, as on a new device.
func (c *Advisor) checkAdmins(ctx context.Context, e store.GroupTask) error {
	var needed, known bool
	err := c.UpdateForTask(e, func(tx *store.Tx, g *member.Group) error {
		needed = g.Admin() && hasAdminHistory(g.State)
		if needed {
			_, known = adminHistoryOf(tx, g)
			return tx.Err()
		}
		taskAdmins.Drop(tx, g.ID)
		if g.Admin() {
			h := newAdminHistory()
			_, h.Head = g.State.Head()
			h.Generation = g.State.Generation()
			h.Began = c.Core.NowMS()
			markerAdmins.SetNote(tx, g.ID, store.Held, h)
		}
		return tx.Err()
	})
	if err != nil || !needed {
		return err
	}
	ctx, stop := stall.WithTimeout(ctx, member.RequestTimeout)
	defer stop()
	if err := c.CatchUp(ctx, e.Group); err != nil {
		return err
	}
	if err := c.CatchUpAsks(ctx, e.Group); err != nil {
		return err
	}
	if !known {
		if err := c.learnAdmins(ctx, e.Group); err != nil {
			return err
		}
	}
	return c.RunIfUnchanged(e, func(tx *store.Tx, fx *core.Effects, g *member.Group) error {
		taskAdmins.Drop(tx, g.ID)
		c.tellInactive(tx, fx, g)
		c.WatchAdmins(tx, g)
		if due, ok := taskAdmins.Due(tx, g.ID); ok && due <= c.Core.NowMS() {
			taskAdmins.Set(tx, g.ID, c.After(time.Hour))
		}
		return tx.Err()
	})
}

// learnAdmins derives markerAdmins from the whole log.
func (c *Advisor) learnAdmins(ctx context.Context, id ident.GroupID) error {
	var s *groups.State
	err := c.Core.View(func(tx *store.Tx) error {
		g, err := c.Get(tx, id)
		if err == nil && g.Admin() {
			s = g.State.Clone()
		}
		return member.OrNoGroup(err)
	})
	if err != nil {
		return core.WrapStoreError(err)
	}
	if s == nil {
		return nil
	}
	box, err := c.Mailbox(id)
	if err != nil {
		return err
	}
	log, err := box.FetchLog(ctx, member.SeedKey{Seed: s.ReadKey()}, 0, 0)
	if err != nil {
		return err
	}
	h := newAdminHistory()
	err = s.Review(member.Bodies(log), func(d *groups.Described, before, after []*groups.Member) {
		h.apply(d, log[d.Index-1].StoredAt, before, after)
	})
	if err != nil {
		return err
	}
	return box.Update(func(tx *store.Tx, fx *core.Effects, g *member.Group) {
		if g.Admin() {
			old, _ := markerAdmins.Note(tx, id)
			h.Told = old.Told
			markerAdmins.SetNote(tx, id, store.Held, h)
			c.Changed(tx, fx, id)
		}
	})
}

// tellInactive notifies the user once that the other admins are inactive.
func (c *Advisor) tellInactive(tx *store.Tx, fx *core.Effects, g *member.Group) {
	a := c.Advise(tx, g)
	h, _ := markerAdmins.Note(tx, g.ID)
	if len(a.Inactive) == 0 || h.Told == unixms.Of(a.InactiveSince) {
		return
	}
	h.Told = unixms.Of(a.InactiveSince)
	markerAdmins.SetNote(tx, g.ID, store.Held, h)
	c.EmitNotice(tx, fx, g, fmt.Sprintf("no other admin has been active for %d days, so nobody would readmit this account if it "+
		"lost its devices: promote an active member, or demote the other admins", c.Core.NowMS().Sub(h.Told)/member.Day),
		reason.Of(reason.GroupAdminsInactive))
}
