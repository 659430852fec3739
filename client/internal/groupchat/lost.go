package groupchat

import (
	"bytes"
	"context"
	"slices"

	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/stall"
)

// lostChanges is the effect of the commits that a device has abandoned. It is stored as JSON in the note of
// markerLost, until core.RestoreWindow has passed.
type lostChanges struct {
	Common     uint64                // the index of the last commit that both logs have
	Index      uint64                // of the last lost commit
	Generation ident.GroupGeneration // the last lost one

	Removed   []groups.Target   `json:",omitempty"`
	Banned    []ident.AccountID `json:",omitempty"`
	Roles     []lostRole        `json:",omitempty"`
	Added     []lostGuest       `json:",omitempty"` // members and invitees
	Withdrawn []lostInvite      `json:",omitempty"`
	From, To  groups.Info       // equal if unknown
}

type lostRole struct {
	Target   groups.Target
	From, To groups.Role
}

type lostGuest struct {
	Account ident.AccountID
	History uint16
}

// A lostInvite is a link, or the place of Account in an invitation.
type lostInvite struct {
	Serial  uint64
	Account *ident.AccountID `json:",omitempty"`
}

// lostSince returns how lost differs from base, a state on the nodes' log. If base is past the common commits,
// either log may have caused a difference, and only those that take away a right count.
func lostSince(base, lost *groups.State, f *fork) *lostChanges {
	l := &lostChanges{Common: f.common, Generation: lost.Generation()}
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
		case now.Role < m.Role || now.Role > m.Role && promote:
			l.Roles = append(l.Roles, lostRole{target, m.Role, now.Role})
		}
	}
	l.Banned = slices.DeleteFunc(lost.Banned(), func(id ident.AccountID) bool {
		return slices.Contains(base.Banned(), id)
	})
	l.noteInvitations(base, lost)
	return l
}

// noteInvitations fills in Added and Withdrawn.
func (l *lostChanges) noteInvitations(base, lost *groups.State) {
	for _, m := range lost.Members() {
		if m.Joined > l.Common {
			l.Added = append(l.Added, lostGuest{Account: m.Account})
		}
	}
	for _, in := range lost.Invites() {
		for _, id := range in.Accounts() {
			if in.Commit > l.Common {
				l.Added = append(l.Added, lostGuest{id, in.ShareDays})
			}
		}
	}
	invited := lost.Invited()
	for _, in := range base.Invites() {
		if in.Commit > l.Common {
			continue
		}
		if len(in.For) == 0 && !isOpen(lost, in.Serial) {
			l.Withdrawn = append(l.Withdrawn, lostInvite{Serial: in.Serial})
		}
		for _, id := range in.Accounts() {
			if lost.Member(id) == nil && !slices.Contains(invited, id) {
				l.Withdrawn = append(l.Withdrawn, lostInvite{in.Serial, &id})
			}
		}
	}
}

func isOpen(s *groups.State, serial uint64) bool {
	return slices.ContainsFunc(s.Invites(), func(in groups.Invite) bool { return in.Serial == serial })
}

// noteLost stores l and schedules its repetition.
func (c *Groups) noteLost(tx *store.Tx, id ident.GroupID, l *lostChanges) error {
	if earlier := lostOf(tx, id); earlier != nil {
		l.Removed = append(l.Removed, earlier.Removed...)
	}
	markerLost.SetNote(tx, id, c.after(core.RestoreWindow), l)
	taskRedo.Set(tx, id, c.core.NowMS())
	c.WakeScheduler()
	return c.banRemovedGuests(tx, id, l.Added)
}

// lostOf returns the changes that noteLost stored, or nil.
func lostOf(tx *store.Tx, id ident.GroupID) *lostChanges {
	l, _ := markerLost.Note(tx, id)
	return l
}

// intruders returns the members of s whose removal was lost.
func (l *lostChanges) intruders(s *groups.State) []groups.Target {
	return slices.DeleteFunc(slices.Clone(l.Removed), func(t groups.Target) bool {
		m := s.Member(t.Account)
		return m == nil || m.Joined != t.Joined
	})
}

// checkRepaired fails while a member whose removal was lost could read new messages, or while this device has
// yet to invite those whose admission was lost.
func (c *Groups) checkRepaired(tx *store.Tx, g *group) error {
	l := lostOf(tx, g.ID)
	if l == nil {
		return nil
	}
	if taskRedo.Has(tx, g.ID) || len(l.Added) > 0 && len(tx.GroupChanges(g.ID)) > 0 {
		return fault.New(fault.Unavailable, "send to group", "this device first repeats the changes that a restore "+
			"of the cluster has undone; the message stays queued")
	}
	intruders := l.intruders(g.state)
	if len(intruders) == 0 {
		return nil
	}
	return fault.New(fault.Unavailable, "send to group", "a restore of the cluster has undone the removal of %s; "+
		"the message stays queued until an admin removes them again", c.nameOf(tx, intruders[0].Account))
}

func (c *Groups) nameOf(tx *store.Tx, id ident.AccountID) string {
	if name := c.people.Name(tx, id); name != "" {
		return name
	}
	return core.Short(id)
}

// redo runs taskRedo: an admin's device queues the lost changes that the nodes' log has not overtaken.
func (c *Groups) redo(ctx context.Context, e store.GroupTask) error {
	fctx, stop := stall.WithTimeout(ctx, requestTimeout)
	defer stop()
	if err := c.catchUp(fctx, e.Group); err != nil {
		return err
	}
	return c.task(e, func(tx *store.Tx, g *group) error {
		taskRedo.Drop(tx, g.ID)
		l := lostOf(tx, g.ID)
		if l == nil || !g.admin() {
			return tx.Err()
		}
		invitations, err := c.lostInvitations(l, g.state)
		if err != nil {
			return err
		}
		for _, w := range slices.Concat(l.restrictions(g.state), l.rekeys(g.state), l.settings(g.state), invitations) {
			if _, err := c.queuePending(tx, g.ID, w); err != nil {
				return err
			}
		}
		return tx.Err()
	})
}

// restrictions returns the lost removals, bans, withdrawals and demotions. No admin can apply one to itself.
func (l *lostChanges) restrictions(s *groups.State) (out []pendingChange) {
	for _, t := range l.intruders(s) {
		if t.Account != s.Self() {
			out = append(out, wantChange(groups.Change{Kind: groups.KindRemove, Targets: []groups.Target{t},
				Ban: slices.Contains(l.Banned, t.Account)}))
		}
	}
	for _, id := range l.Banned {
		if s.Member(id) == nil && !slices.Contains(s.Banned(), id) {
			out = append(out, wantChange(groups.Change{Kind: groups.KindRevokeInvite, Ban: true,
				Accounts: []ident.AccountID{id}}))
		}
	}
	for _, in := range l.Withdrawn {
		switch {
		case in.Account == nil && isOpen(s, in.Serial):
			out = append(out, wantChange(groups.Change{Kind: groups.KindRevokeInvite, Serial: in.Serial}))
		case in.Account != nil && *in.Account != s.Self() && l.usesInvite(s, in):
			out = append(out, wantChange(groups.Change{Kind: groups.KindRevokeInvite,
				Accounts: []ident.AccountID{*in.Account}}))
		}
	}
	for _, r := range l.Roles {
		if m := s.Member(r.Target.Account); r.To < r.From && m != nil && r.To < m.Role && m.Account != s.Self() {
			out = append(out, r.change())
		}
	}
	return out
}

// usesInvite reports whether an account still has the invitation that was withdrawn, or may have joined with it.
func (l *lostChanges) usesInvite(s *groups.State, in lostInvite) bool {
	if m := s.Member(*in.Account); m != nil {
		return m.Door && m.JoinedGen <= l.Generation
	}
	return slices.ContainsFunc(s.Invites(), func(open groups.Invite) bool {
		return open.Serial == in.Serial && slices.Contains(open.Accounts(), *in.Account)
	})
}

func (r lostRole) change() pendingChange {
	return wantChange(groups.Change{Kind: groups.KindRole, Targets: []groups.Target{r.Target}, Role: r.To})
}

// rekeys returns as many new generations as take the log beyond the lost one. Devices order memberships,
// invitations and spare keys by index and generation, so those numbers must not recur.
func (l *lostChanges) rekeys(s *groups.State) (out []pendingChange) {
	index, _ := s.Head()
	for g := s.Generation(); g <= l.Generation || index < l.Index; g++ {
		w := wantChange(groups.Change{Kind: groups.KindRekey})
		w.Generation = g
		out = append(out, w)
		index++
	}
	return out
}

// settings returns the lost promotions and changes of the info, unless the nodes' log has changed the same.
func (l *lostChanges) settings(s *groups.State) (out []pendingChange) {
	for _, r := range l.Roles {
		if m := s.Member(r.Target.Account); r.To > r.From && m != nil && m.Role == r.From {
			out = append(out, r.change())
		}
	}
	var info Info
	now := s.Info()
	if l.To.Name != l.From.Name && now.Name == l.From.Name {
		info.Name = &l.To.Name
	}
	if l.To.About != l.From.About && now.About == l.From.About {
		info.Description = &l.To.About
	}
	if !bytes.Equal(l.To.Picture, l.From.Picture) && bytes.Equal(now.Picture, l.From.Picture) {
		picture := append([]byte{}, l.To.Picture...) // JSON must not make it null
		info.Picture = &picture
	}
	if l.To.Timer != l.From.Timer && now.Timer == l.From.Timer {
		timer := conv.TimerOfSeconds(l.To.Timer)
		info.Timer = &timer
	}
	if info != (Info{}) {
		out = append(out, pendingChange{Info: &info})
	}
	return out
}
