package admin

import (
	"context"
	"errors"
	"slices"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
)

// Change makes one attempt at a pending change.
func (w *Worker) Change(ctx context.Context, ch store.GroupChange) error {
	want, err := member.DecodePending(ch.Want)
	if err != nil {
		return core.WrapStoreError(err)
	}
	if want.Leave {
		return w.recordAttempt(ctx, ch, w.depart(ctx, ch, want))
	}
	if want.Revoke != 0 {
		return w.recordAttempt(ctx, ch, w.revoke(ctx))
	}
	if err := w.c.successors.Check(ctx, w.Group); err != nil {
		return w.recordAttempt(ctx, ch, err)
	}
	var t *member.Commit
	deposes := false
	err = w.c.Core.Update(func(tx *store.Tx, fx *core.Effects) error {
		g, err := w.c.Get(tx, w.Group)
		if err != nil || g.State == nil {
			return err
		}
		if w.c.Replaced(tx, g.ID) {
			w.c.CancelChanges(tx, fx, g)
			return tx.Err()
		}
		change, err := changeOn(&want, g.State)
		if err == nil {
			if err = w.addLeaves(tx, g, &change); err != nil {
				return err
			}
			deposes = deposesAdmin(g.State, &change)
			t, err = w.c.propose(tx, g, change)
		}
		switch {
		case err == nil:
			ch.Tried = envelope.CommitHash(t.Proposal.Commit)
			tx.SaveGroupChange(&ch)
		case errors.Is(err, fault.Exists):
			return w.c.changeDone(tx, fx, g, ch)
		case errors.Is(err, fault.Internal):
			return err
		default:
			w.c.GiveUp(tx, fx, g, ch, err)
		}
		return tx.Err()
	})
	if err != nil {
		return core.WrapStoreError(err)
	}
	if t == nil {
		return nil
	}
	if deposes {
		return w.recordAttempt(ctx, ch, w.commitUnlessLeaving(ctx, ch, t))
	}
	return w.recordAttempt(ctx, ch, w.commitChange(ctx, t))
}

// changeOn returns the change rebased on state s. Errors: Exists (nothing is left to do).
func changeOn(w *member.PendingChange, s *groups.State) (groups.Change, error) {
	if w.Generation != 0 && s.Generation() > w.Generation {
		return groups.Change{}, fault.New(fault.Exists, "change group", "generation %d has begun",
			s.Generation())
	}
	if w.Info != nil {
		return groups.Change{Kind: groups.KindInfo, Info: applyInfo(w.Info, s.Info())}, nil
	}
	ch, err := groups.DecodeChange(w.Change)
	if err == nil && w.KeepBans {
		return withoutBanned(s, ch)
	}
	if err == nil && w.IfInvited {
		return stillInvited(s, ch)
	}
	if err == nil && len(w.Rejoining) > 0 {
		return followRejoins(s, ch, w.Rejoining), nil
	}
	if err != nil || ch.Kind != groups.KindRevokeInvite {
		return ch, err
	}
	out := groups.Change{Kind: groups.KindRemove, Ban: ch.Ban}
	for _, id := range ch.Accounts {
		if m := s.Member(id); m != nil { // it joined before its invitation was withdrawn
			out.Targets = append(out.Targets, groups.Target{Account: id, Joined: m.Joined})
		}
	}
	if len(out.Targets) > 0 {
		return out, nil
	}
	return ch, nil
}

// followRejoins returns the removal ch with the new memberships of the accounts that have rejoined. If all that
// is left to do is to keep accounts from being readmitted, it returns a ban, which alone can do that.
func followRejoins(s *groups.State, ch groups.Change, rejoining []ident.AccountID) groups.Change {
	members := 0
	for i, t := range ch.Targets {
		m := s.Member(t.Account)
		if m != nil && (m.Joined == t.Joined || slices.Contains(rejoining, t.Account)) {
			ch.Targets[i].Joined = m.Joined
			members++
		}
	}
	if members == 0 {
		return groups.Change{Kind: groups.KindRevokeInvite, Ban: true, Accounts: rejoining}
	}
	return ch
}

// withoutBanned returns the invitation ch without the accounts that s has banned. Errors: Exists (none is left).
func withoutBanned(s *groups.State, ch groups.Change) (groups.Change, error) {
	ch.Invite.For = slices.DeleteFunc(ch.Invite.For, func(g groups.Guest) bool {
		return slices.Contains(s.Banned(), g.Account)
	})
	ch.Invite.Uses = uint32(len(ch.Invite.For))
	if ch.Invite.Uses == 0 {
		return ch, fault.New(fault.Exists, "repeat invitation", "its accounts were banned since")
	}
	return ch, nil
}

// CompleteChanges completes the pending changes that a commit carried out.
func (c *Admin) CompleteChanges(tx *store.Tx, fx *core.Effects, g *member.Group, commit [32]byte) error {
	for _, ch := range tx.GroupChanges(g.ID) {
		if ch.Tried != commit {
			continue
		}
		if err := c.changeDone(tx, fx, g, ch); err != nil {
			return err
		}
	}
	return tx.Err()
}

// changeDone completes a committed change. For an invitation, it starts the delivery.
func (c *Admin) changeDone(tx *store.Tx, fx *core.Effects, g *member.Group, ch store.GroupChange) error {
	tx.DropGroupChange(ch.N)
	c.Changed(tx, fx, g.ID)
	w, err := member.DecodePending(ch.Want)
	if err != nil || w.Change == nil {
		return err
	}
	change, err := groups.DecodeChange(w.Change)
	if err != nil {
		return err
	}
	if w.Seed == nil {
		return c.dropOvertaken(tx, fx, g, ch, &change)
	}
	return c.invite(tx, fx, g, change.Invite, private.KeyOf([32]byte(w.Seed)))
}
