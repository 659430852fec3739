package rebase

import (
	"bytes"
	"context"
	"slices"

	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/stall"
)

// lostSince returns how lost differs from base, a state on the nodes' log. If base is past the common commits,
// either log may have caused a difference, and only those that take away a right count.
func lostSince(base, lost *groups.State, f *fork) *member.LostChanges {
	l := &member.LostChanges{Common: f.common, Generation: lost.Generation()}
	l.Index, _ = lost.Head()
	index, _ := base.Head()
	exact := index == f.common
	if exact {
		l.From, l.To = base.Info(), lost.Info()
	}
	// A promotion could undo a demotion in the nodes' log.
	promote := exact && !slices.ContainsFunc(f.log[f.common:], func(e envelope.Envelope) bool {
		c, err := envelope.DecodeCommit(e.Body)
		return err != nil || c.Kind == groups.KindRole
	})
	for _, m := range base.Members() {
		target := groups.Target{Account: m.Account, Joined: m.Joined}
		switch now := lost.Member(m.Account); {
		case m.Joined > f.common:
		case now == nil || now.Joined != m.Joined:
			l.Removed = append(l.Removed, target)
			if now != nil || slices.Contains(lost.Invited(), m.Account) {
				l.Rejoined = append(l.Rejoined, m.Account)
			}
		case now.Role < m.Role || now.Role > m.Role && promote:
			l.Roles = append(l.Roles, member.LostRole{Target: target, From: m.Role, To: now.Role})
		}
	}
	l.Banned = slices.DeleteFunc(lost.Banned(), func(id ident.AccountID) bool {
		return slices.Contains(base.Banned(), id)
	})
	noteInvitations(l, base, lost)
	return l
}

// revivedBy returns the accounts whose removal or withdrawn invitation is among the lost changes.
func revivedBy(l *member.LostChanges) (accounts []ident.AccountID) {
	for _, t := range l.Removed {
		if !slices.Contains(l.Rejoined, t.Account) {
			accounts = append(accounts, t.Account)
		}
	}
	for _, in := range l.Withdrawn {
		if in.Account != nil {
			accounts = append(accounts, *in.Account)
		}
	}
	return accounts
}

func isOpen(s *groups.State, serial uint64) bool {
	return slices.ContainsFunc(s.Invites(), func(in groups.Invite) bool { return in.Serial == serial })
}

// noteLost stores l and schedules its repetition.
func (c *Rebaser) noteLost(tx *store.Tx, id ident.GroupID, l *member.LostChanges) error {
	if earlier := member.LostOf(tx, id); earlier != nil {
		l.Removed = append(l.Removed, earlier.Removed...)
		l.Rejoined = append(l.Rejoined, earlier.Rejoined...)
	}
	member.MarkerLost.SetNote(tx, id, c.After(core.RestoreWindow), l)
	member.TaskRedo.Set(tx, id, c.Core.NowMS())
	return c.banRemovedGuests(tx, id, l.Added)
}

// redo runs member.TaskRedo: an admin's device queues the lost changes that the nodes' log has not overtaken.
func (c *Rebaser) redo(ctx context.Context, e store.GroupTask) error {
	fctx, stop := stall.WithTimeout(ctx, member.RequestTimeout)
	defer stop()
	if err := c.CatchUp(fctx, e.Group); err != nil {
		return err
	}
	return c.UpdateForTask(e, func(tx *store.Tx, g *member.Group) error {
		member.TaskRedo.Drop(tx, g.ID)
		l := member.LostOf(tx, g.ID)
		if l == nil || !g.Admin() {
			return tx.Err()
		}
		invitations, err := c.lostInvitations(l, g.State)
		if err != nil {
			return err
		}
		for _, w := range slices.Concat(restrictions(l, g.State), rekeys(l, g.State), settings(l, g.State), invitations) {
			if _, err := c.QueuePending(tx, g.ID, w); err != nil {
				return err
			}
		}
		return tx.Err()
	})
}

// noteInvitations fills in Added and Withdrawn.
func noteInvitations(l *member.LostChanges, base, lost *groups.State) {
	for _, m := range lost.Members() {
		if m.Joined > l.Common {
			l.Added = append(l.Added, member.LostGuest{Account: m.Account})
		}
	}
	for _, in := range lost.Invites() {
		for _, id := range in.Accounts() {
			if in.Commit > l.Common {
				l.Added = append(l.Added, member.LostGuest{Account: id, History: in.ShareDays})
			}
		}
	}
	invited := lost.Invited()
	for _, in := range base.Invites() {
		if in.Commit > l.Common {
			continue
		}
		if len(in.For) == 0 && !isOpen(lost, in.Serial) {
			l.Withdrawn = append(l.Withdrawn, member.LostInvite{Serial: in.Serial})
		}
		for _, id := range in.Accounts() {
			if lost.Member(id) == nil && !slices.Contains(invited, id) {
				l.Withdrawn = append(l.Withdrawn, member.LostInvite{Serial: in.Serial, Account: &id})
			}
		}
	}
}

// restrictions returns the lost removals, bans, withdrawals and demotions. No admin can apply one to itself.
func restrictions(l *member.LostChanges, s *groups.State) (out []member.PendingChange) {
	for _, t := range l.Intruders(s) {
		if t.Account != s.Self() {
			out = append(out, member.WantChange(groups.Change{Kind: groups.KindRemove, Targets: []groups.Target{t},
				Ban: slices.Contains(l.Banned, t.Account)}))
		}
	}
	for _, id := range l.Banned {
		if s.Member(id) == nil && !slices.Contains(s.Banned(), id) {
			out = append(out, member.WantChange(groups.Change{Kind: groups.KindRevokeInvite, Ban: true,
				Accounts: []ident.AccountID{id}}))
		}
	}
	for _, in := range l.Withdrawn {
		switch {
		case in.Account == nil && isOpen(s, in.Serial):
			out = append(out, member.WantChange(groups.Change{Kind: groups.KindRevokeInvite, Serial: in.Serial}))
		case in.Account != nil && *in.Account != s.Self() && usesInvite(l, s, in):
			out = append(out, member.WantChange(groups.Change{Kind: groups.KindRevokeInvite,
				Accounts: []ident.AccountID{*in.Account}}))
		}
	}
	for _, r := range l.Roles {
		if m := s.Member(r.Target.Account); r.To < r.From && m != nil && r.To < m.Role && m.Account != s.Self() {
			out = append(out, roleChange(r))
		}
	}
	return out
}

// usesInvite reports whether an account still has the invitation that was withdrawn, or may have joined with it.
func usesInvite(l *member.LostChanges, s *groups.State, in member.LostInvite) bool {
	if m := s.Member(*in.Account); m != nil {
		return m.Door && m.JoinedGen <= l.Generation
	}
	return slices.ContainsFunc(s.Invites(), func(open groups.Invite) bool {
		return open.Serial == in.Serial && slices.Contains(open.Accounts(), *in.Account)
	})
}

func roleChange(r member.LostRole) member.PendingChange {
	return member.WantChange(groups.Change{Kind: groups.KindRole, Targets: []groups.Target{r.Target}, Role: r.To})
}

// rekeys returns as many new generations as take the log beyond the lost one. Devices order memberships,
// invitations and spare keys by index and generation, so those numbers must not recur.
func rekeys(l *member.LostChanges, s *groups.State) (out []member.PendingChange) {
	index, _ := s.Head()
	for g := s.Generation(); g <= l.Generation || index < l.Index; g++ {
		w := member.WantChange(groups.Change{Kind: groups.KindRekey})
		w.Generation = g
		out = append(out, w)
		index++
	}
	return out
}

// settings returns the lost promotions and changes of the info, unless the nodes' log has changed the same.
func settings(l *member.LostChanges, s *groups.State) (out []member.PendingChange) {
	for _, r := range l.Roles {
		if m := s.Member(r.Target.Account); r.To > r.From && m != nil && m.Role == r.From {
			out = append(out, roleChange(r))
		}
	}
	var info member.Info
	now := s.Info()
	if l.To.Name != l.From.Name && now.Name == l.From.Name {
		info.Name = &l.To.Name
	}
	if l.To.Description() != l.From.Description() && now.Description() == l.From.Description() {
		info.Description = new(l.To.Description())
	}
	if l.To.AdminsOnly() != l.From.AdminsOnly() && now.AdminsOnly() == l.From.AdminsOnly() {
		info.AdminsOnly = new(l.To.AdminsOnly())
	}
	if !bytes.Equal(l.To.Picture, l.From.Picture) && bytes.Equal(now.Picture, l.From.Picture) {
		picture := append([]byte{}, l.To.Picture...) // JSON must not make it null
		info.Picture = &picture
	}
	if l.To.Timer != l.From.Timer && now.Timer == l.From.Timer {
		timer := conv.TimerOfSeconds(l.To.Timer)
		info.Timer = &timer
	}
	if info != (member.Info{}) {
		out = append(out, member.PendingChange{Info: &info})
	}
	return out
}
