package takeover

import (
	"context"
	"errors"
	"slices"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/admin"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/groupchat/successor"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/stall"
)

// Once a stranded group has a successor, the founder's account gives each member its role back when it joins. The founder may
// have missed the group's last changes. A device that knows them repeats them if it is an admin's, and holds its
// messages while a removed member could read them (member.Engine.Revived).

// completeSuccessor is the part of member.TaskContinue that follows the choice of a successor.
func (c *TakeOvers) completeSuccessor(ctx context.Context, e store.GroupTask, s *stranding) error {
	id, first := c.Resolve(s.id), s.Compared == 0
	if first {
		if err := c.compare(ctx, s, id); err != nil {
			return err
		}
	}
	within, stop := stall.WithTimeout(ctx, member.RequestTimeout)
	defer stop()
	if err := c.CatchUp(within, id); err != nil && !member.IsUnreadable(err) {
		return err
	}
	return c.RunIfUnchanged(e, func(tx *store.Tx, fx *core.Effects, _ *member.Group) error {
		g, err := c.Get(tx, id)
		if err != nil {
			return err
		}
		if first {
			c.NoticeMoved(tx, fx, g, c.uninvited(s, g))
			if err := errors.Join(c.NoteRevived(tx, s.id, s.Excluded), c.releaseHeld(tx, fx, s.id, g), c.dropCensus(tx, s.id)); err != nil {
				return err
			}
		}
		if c.Core.NowMS().Sub(s.Compared) >= core.RestoreWindow && !g.Admin() && g.Opens() || !g.Lives() {
			s.Ahead, s.Excluded, s.Bans = false, nil, nil
		}
		if g.Opens() {
			s.Excluded = slices.DeleteFunc(s.Excluded, func(who ident.AccountID) bool { return !g.Includes(who) })
		}
		if g.Admin() {
			if err := errors.Join(c.repeatMissed(tx, s, g), c.restoreRoles(tx, g)); err != nil {
				return err
			}
		}
		next := store.Held
		if s.Ahead || len(s.Excluded) > 0 || len(s.Bans) > 0 {
			next = c.nextLook(s.Compared)
		}
		member.TaskContinue.SetNote(tx, s.id, next, s.Continuation)
		c.Outbox.RetryAll(tx, id.Key(), c.Core.NowMS())
		c.Changed(tx, fx, id)
		return tx.Err()
	})
}

// uninvited returns, to an admin, the accounts whose open invitations have ended with a stranded group. They are not invited to
// its successor g unasked, because this device may have missed a withdrawal.
func (c *TakeOvers) uninvited(s *stranding, g *member.Group) (all []ident.AccountID) {
	if s.state == nil || !s.state.Admin() || s.behind || !g.Opens() {
		return nil
	}
	for _, in := range s.state.Invites() {
		if in.NotAfter > c.Core.NowMS() && !c.Standing(in.NotAfter) {
			all = append(all, in.Accounts()...)
		}
	}
	return slices.DeleteFunc(all, func(who ident.AccountID) bool {
		return s.lacks(who) || g.Includes(who) || g.State.WasMember(who) || slices.Contains(g.State.Banned(), who)
	})
}

// compare notes whether this device knows more of a stranded group than the founder of its successor. If that was a sibling
// with outdated keys, it confirms the record.
func (c *TakeOvers) compare(ctx context.Context, s *stranding, id ident.GroupID) error {
	l, err := c.successors.ReadContinuations(ctx, s.id, s.Pinned, s.mayBeMember)
	if err != nil {
		return err
	}
	record := successor.Record{Continuation: new(groups.Continuation)}
	for _, r := range l.Records {
		if r.Successor == id && !r.Unproven && (record.Head == 0 || r.By == record.By) {
			record = r
		}
	}
	if record.By == c.Core.Me && (record.EndedAt != 0 || s.knowsNewerKeys(record)) && !s.disowns(record) {
		if s.knowsNewerKeys(record) {
			record.Keys = s.state.OwnKeys()
		}
		if err := member.UnlessUnknownKey(c.successors.AppendContinuation(ctx, l, *record.Continuation)); err != nil {
			return err
		}
	}
	s.Compared, s.Offer = c.Core.NowMS(), nil
	if s.state == nil {
		return nil
	}
	head, _ := s.state.Head()
	s.behind = head < max(record.Head, s.later.head)
	if record.Head < s.later.head {
		s.Excluded = append(s.Excluded, s.later.missing...)
		s.Bans = append(s.Bans, s.later.banned...)
	}
	s.Agrees = s.state.Roster() == record.Roster || head < record.Head
	if head > record.Head && !s.Agrees {
		s.Ahead = record.Head != 0 // without a record this device may be behind, so it only keeps accounts out
		s.Missed = c.admittedAfter(s, record.Head)
		s.Bans = append(s.Bans, s.state.Banned()...)
		for _, who := range slices.Concat(s.state.Former(), s.state.Banned()) {
			if !slices.Contains(s.Excluded, who) && !slices.Contains(s.state.Invited(), who) {
				s.Excluded = append(s.Excluded, who)
			}
		}
	}
	return nil
}

// admittedAfter returns the accounts that a stranded group gained after a commit. If the successor lacks any other, an admin has
// put it out: a withdrawn invitation leaves no trace.
func (c *TakeOvers) admittedAfter(s *stranding, commit uint64) []ident.AccountID {
	var invited []ident.AccountID
	for _, in := range s.state.Invites() {
		if in.Commit > commit {
			invited = append(invited, in.Accounts()...)
		}
	}
	return slices.DeleteFunc(c.guestsOf(c.censusOf(s.state)), func(who ident.AccountID) bool {
		m := s.state.Member(who)
		gained := m != nil && m.Joined > commit || slices.Contains(invited, who)
		return !gained || slices.Contains(s.Excluded, who)
	})
}

// releaseHeld lets go the invitations that waited for the choice of g as the successor of old, sent or received.
func (c *TakeOvers) releaseHeld(tx *store.Tx, fx *core.Effects, old ident.GroupID, g *member.Group) error {
	for _, from := range taskFollow.Accounts(tx, old) {
		taskFollow.For(from).Hasten(tx, old, c.Core.NowMS())
	}
	for _, rival := range c.allFounded(tx, old) {
		if rival.ID != g.ID {
			admin.DropInvitations(tx, rival)
		}
	}
	if g.Admin() && g.Joined() == 1 {
		return c.admin.ReleaseInvitations(tx, fx, g)
	}
	return tx.Err()
}

// repeatMissed queues the removals, bans, invitations and changes of role that the founder of g has missed.
func (c *TakeOvers) repeatMissed(tx *store.Tx, s *stranding, g *member.Group) error {
	var all []member.PendingChange
	for _, who := range s.Excluded {
		if !member.HasPendingChange(tx, g.ID, who) {
			// This becomes a removal if the account has joined.
			ban := slices.Contains(s.Bans, who) || s.state != nil && slices.Contains(s.state.Banned(), who)
			all = append(all, member.WantChange(groups.Change{Kind: groups.KindRevokeInvite, Ban: ban,
				Accounts: []ident.AccountID{who}}))
		}
	}
	if len(all) > 0 {
		all = append(all, member.WantChange(groups.Change{Kind: groups.KindRekey}))
	}
	bans := slices.DeleteFunc(slices.Clone(s.Bans), func(who ident.AccountID) bool {
		return g.Includes(who) || slices.Contains(g.State.Banned(), who)
	})
	for _, who := range bans {
		all = append(all, member.WantChange(groups.Change{Kind: groups.KindRevokeInvite, Ban: true, Accounts: []ident.AccountID{who}}))
	}
	if s.Ahead && s.state != nil {
		missing := slices.DeleteFunc(slices.Clone(s.Missed), func(who ident.AccountID) bool {
			return g.Includes(who) || g.State.WasMember(who) || slices.Contains(g.State.Banned(), who)
		})
		invitations, err := c.admin.WantStanding(member.MaxHistory, missing)
		if err := errors.Join(err, c.oweRoles(tx, g, c.censusOf(s.state), groups.Plain)); err != nil {
			return err
		}
		all = append(all, invitations...)
	}
	s.Ahead, s.Missed, s.Bans = false, nil, nil
	for _, change := range all {
		if _, err := c.QueuePending(tx, g.ID, change); err != nil {
			return err
		}
	}
	return tx.Err()
}

// oweRoles notes the roles in old from least upward, for restoreRoles on any device of the account.
func (c *TakeOvers) oweRoles(tx *store.Tx, g *member.Group, old *groups.Census, least groups.Role) (failed error) {
	subject := string(g.ID[:])
	for _, owed := range c.Core.Docs(tx).Elements(devicesync.GroupOwedRoles, subject) {
		failed = errors.Join(failed, c.Core.Docs(tx).Discard(devicesync.GroupOwedRoles, subject, owed))
	}
	for _, m := range old.Members {
		if m.Account != c.Core.Me && m.Role >= least {
			owed := append([]byte{byte(m.Role)}, m.Account[:]...)
			failed = errors.Join(failed, c.Core.Docs(tx).Add(devicesync.GroupOwedRoles, subject, owed))
		}
	}
	return failed
}

// restoreRoles queues each owed role once its holder has joined, and forgets it.
func (c *TakeOvers) restoreRoles(tx *store.Tx, g *member.Group) error {
	for _, owed := range c.Core.Docs(tx).Elements(devicesync.GroupOwedRoles, string(g.ID[:])) {
		if len(owed) != 1+len(ident.AccountID{}) {
			continue
		}
		role, who := groups.Role(owed[0]), ident.AccountID(owed[1:])
		m := g.State.Member(who)
		if m == nil && (g.Includes(who) || member.HasPendingChange(tx, g.ID, who)) {
			continue
		}
		if err := c.Core.Docs(tx).Discard(devicesync.GroupOwedRoles, string(g.ID[:]), owed); err != nil {
			return err
		}
		if m == nil || m.Role == role {
			continue
		}
		change := groups.Change{Kind: groups.KindRole, Role: role, Targets: []groups.Target{{Account: who, Joined: m.Joined}}}
		if _, err := c.QueuePending(tx, g.ID, member.WantChange(change)); err != nil {
			return err
		}
	}
	return tx.Err()
}

// Committed resumes member.TaskContinue after a commit of a successor that it has yet to complete.
func (c *TakeOvers) Committed(tx *store.Tx, g *member.Group) {
	earlier, ok := c.StrandedPredecessor(tx, g.ID)
	if !ok {
		return
	}
	due, _ := member.TaskContinue.Due(tx, earlier)
	if due != store.Held || len(c.Core.Docs(tx).Elements(devicesync.GroupOwedRoles, string(g.ID[:]))) > 0 {
		c.ContinueSoon(tx, earlier)
	}
}
