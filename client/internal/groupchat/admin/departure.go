package admin

import (
	"context"
	"encoding/json"
	"errors"
	"slices"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/stall"
)

// A departure is a note to the admins, so the log's rule that an admin remains does not cover it. The mailbox orders the notes,
// though. An admin keeps working until it has read the log and the notes that precede its own, so the later of two that leave sees
// the earlier, and names an heir. Once its note is stored, none of its devices removes or demotes another admin.

// depart makes one attempt at the pending departure ch.
func (w *Worker) depart(ctx context.Context, ch store.GroupChange, want member.PendingChange) error {
	isAdmin := core.Load(w.c.Core, func(tx *store.Tx) bool {
		g, err := w.c.Get(tx, w.Group)
		return err == nil && g.Admin()
	})
	switch {
	case want.LeftIn != 0:
		return w.leaveAdminBehind(ctx, ch, want.LeftIn)
	case !isAdmin:
		return w.Leave(ctx, ch)
	}
	var err error
	if want.LeftIn, err = w.SendLeave(ctx, ch); err != nil || want.LeftIn == 0 {
		return err
	}
	if ch.Want, err = json.Marshal(want); err != nil {
		return fault.Wrap(fault.Internal, "encode group change", err)
	}
	return w.Update(func(tx *store.Tx, _ *core.Effects, _ *member.Group) { tx.SaveGroupChange(&ch) })
}

// leaveAdminBehind finishes a departure whose note was stored in a generation, or makes the commit that must precede that.
func (w *Worker) leaveAdminBehind(ctx context.Context, ch store.GroupChange, leftIn ident.GroupGeneration) error {
	if err := w.readToHead(ctx); err != nil {
		return err
	}
	if err := w.checkRemainingAdmin(ctx); err != nil {
		return err
	}
	var t *member.Commit
	finished := false
	err := w.c.Core.Update(func(tx *store.Tx, fx *core.Effects) error {
		g, err := w.c.Get(tx, w.Group)
		if err != nil || g.State == nil {
			return err
		}
		change, err := w.c.changeBeforeLeaving(tx, g, leftIn)
		finished = change == nil && err == nil
		if change != nil {
			if err := w.addLeaves(tx, g, change); err != nil {
				return err
			}
			t, err = w.c.propose(tx, g, *change)
		}
		if errors.Is(err, fault.Internal) {
			return err
		}
		if err != nil {
			w.c.GiveUp(tx, fx, g, ch, err)
		}
		return tx.Err()
	})
	switch {
	case err != nil:
		return core.WrapStoreError(err)
	case finished:
		return w.FinishLeave(ch)
	case t != nil:
		return w.commitAndWait(ctx, t)
	}
	return nil
}

// readToHead applies the group's log and the notes to its admins.
func (w *Worker) readToHead(ctx context.Context) error {
	ctx, stop := stall.WithTimeout(ctx, member.RequestTimeout)
	defer stop()
	if err := w.c.CatchUp(ctx, w.Group); err != nil {
		return err
	}
	return w.c.CatchUpAsks(ctx, w.Group)
}

// remainingAdmin returns the member who is to run g after this account: another admin, or else an heir. It is nil if no member
// that stays may have the keys.
func (c *Admin) remainingAdmin(tx *store.Tx, g *member.Group) *groups.Member {
	if other := c.otherAdmin(tx, g); other != nil {
		return other
	}
	if heir, fit := c.heirOf(tx, g); fit <= mayHaveKeys {
		return heir
	}
	return nil
}

// checkRemainingAdmin reads the certificates of remainingAdmin, whose account may have been deleted or recovered.
func (w *Worker) checkRemainingAdmin(ctx context.Context) error {
	ctx, stop := stall.WithTimeout(ctx, member.RequestTimeout)
	defer stop()
	checked := map[ident.AccountID]bool{}
	for {
		m := core.Load(w.c.Core, func(tx *store.Tx) *groups.Member {
			g, err := w.c.Get(tx, w.Group)
			if err != nil || !g.Admin() {
				return nil
			}
			return w.c.remainingAdmin(tx, g)
		})
		if m == nil || checked[m.Account] {
			return nil
		}
		checked[m.Account] = true
		if err := w.c.People.FetchCurrent(ctx, m.Account); !people.Answered(err) {
			return err
		}
	}
}

// changeBeforeLeaving returns the change that this account must commit before it stops working in g, or nil. Errors: Denied (only
// members without keys would remain).
func (c *Admin) changeBeforeLeaving(tx *store.Tx, g *member.Group, leftIn ident.GroupGeneration) (*groups.Change, error) {
	if !g.Admin() || c.Replaced(tx, g.ID) {
		return nil, nil
	}
	m := c.remainingAdmin(tx, g)
	switch {
	case m == nil && c.anyStays(tx, g):
		return nil, errNoAdminRemains
	case m == nil:
		return &groups.Change{Kind: groups.KindDisband}, nil
	case m.Role != groups.Admin:
		return &groups.Change{Kind: groups.KindRole, Role: groups.Admin,
			Targets: []groups.Target{{Account: m.Account, Joined: m.Joined}}}, nil
	case c.Core.Keys.ManyDevices() && g.State.Generation() == leftIn:
		// A sibling may have passed the check of commitUnlessLeaving just before the note. Only one of the two commits is stored.
		return &groups.Change{Kind: groups.KindRekey}, nil
	}
	return nil, nil
}

// anyStays reports whether g has another member that is not leaving, or awaits one from its predecessor.
func (c *Admin) anyStays(tx *store.Tx, g *member.Group) bool {
	leaving := leavingAccounts(tx, g)
	stays := func(m *groups.Member) bool { return m.Account != c.Core.Me && !leaving[m.Account] }
	return slices.ContainsFunc(g.State.Members(), stays) || len(c.StandingGuests(g.State)) > 0
}

// leavingAccounts returns the accounts whose departure this device has read.
func leavingAccounts(tx *store.Tx, g *member.Group) map[ident.AccountID]bool {
	leaving := map[ident.AccountID]bool{}
	for _, ask := range tx.GroupAsks(g.ID) {
		if ask.Kind == member.AskLeave {
			leaving[ask.Account] = true
		}
	}
	return leaving
}

// deposesAdmin reports whether a change removes or demotes an admin who may have the keys.
func deposesAdmin(s *groups.State, ch *groups.Change) bool {
	removes := ch.Kind == groups.KindRemove && !ch.Return
	demotes := ch.Kind == groups.KindRole && ch.Role != groups.Admin
	if !removes && !demotes {
		return false
	}
	return slices.ContainsFunc(ch.Targets, func(t groups.Target) bool {
		m := s.Member(t.Account)
		return m != nil && m.Role == groups.Admin
	})
}

// commitUnlessLeaving commits t, the proposal for a change that deposes an admin. It gives the change up if a sibling has left
// the group, which may have relied on that admin.
func (w *Worker) commitUnlessLeaving(ctx context.Context, ch store.GroupChange, t *member.Commit) error {
	if !w.c.Core.Keys.ManyDevices() {
		return w.commitChange(ctx, t)
	}
	if err := w.readToHead(ctx); err != nil {
		return err
	}
	proceed := false
	err := w.Update(func(tx *store.Tx, fx *core.Effects, g *member.Group) {
		switch {
		case !g.Admin(): // the next attempt finds out why
		case leavingAccounts(tx, g)[w.c.Core.Me]:
			w.c.GiveUp(tx, fx, g, ch, fault.New(fault.Denied, "change group", reason.TextNoLongerMember).Because(reason.NotMember))
		default:
			proceed = true
		}
	})
	if err != nil || !proceed {
		return err
	}
	return w.commitChange(ctx, t)
}
