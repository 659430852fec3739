package groupchat

import (
	"slices"

	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// lostInvitations returns invitations for the accounts whose admission was lost, except those that the nodes' log
// has admitted, removed or banned since.
func (c *Groups) lostInvitations(l *lostChanges, s *groups.State) (out []pendingChange, err error) {
	byHistory := map[uint16][]ident.AccountID{}
	for _, a := range l.Added {
		invited := slices.ContainsFunc(s.Invites(), func(in groups.Invite) bool {
			return in.Commit > l.Common && slices.Contains(in.Accounts(), a.Account)
		})
		if l.readmitted(s, a.Account) || invited || slices.Contains(s.Banned(), a.Account) || a.Account == s.Self() {
			continue
		}
		byHistory[a.History] = append(byHistory[a.History], a.Account)
	}
	for days, accounts := range byHistory {
		some, err := c.wantInvitations(days, accounts)
		if err != nil {
			return nil, err
		}
		for _, w := range some {
			w.KeepBans = true
			out = append(out, w)
		}
	}
	return out, nil
}

// banRemovedGuests queues a ban for each account whose admission was lost and whose removal is pending. The removal
// finds nobody in the nodes' log, and only a ban keeps other admins' devices from repeating the admission.
func (c *Groups) banRemovedGuests(tx *store.Tx, id ident.GroupID, guests []lostGuest) error {
	removed := map[ident.AccountID]bool{}
	for _, row := range tx.GroupChanges(id) {
		w, err := decodePending(row.Want)
		if err != nil {
			return err
		}
		ch, err := groups.DecodeChange(w.Change)
		if err != nil || ch.Return || ch.Kind == groups.KindRole {
			continue
		}
		for _, a := range accountsOf(&ch) {
			removed[a] = ch.Kind == groups.KindRemove || ch.Kind == groups.KindRevokeInvite
		}
	}
	for _, guest := range guests {
		if !removed[guest.Account] {
			continue
		}
		for _, w := range guest.ban() {
			if _, err := c.queuePending(tx, id, w); err != nil {
				return err
			}
		}
	}
	return tx.Err()
}

// ban returns the changes that keep the guest out, even if it has been invited again and so has keys.
func (g lostGuest) ban() []pendingChange {
	ban := groups.Change{Kind: groups.KindRevokeInvite, Ban: true, Accounts: []ident.AccountID{g.Account}}
	return []pendingChange{wantChange(ban), wantChange(groups.Change{Kind: groups.KindRekey})}
}

// bans is like banRemovedGuests for a removal that follows noteLost. It skips the accounts that s has admitted again.
func (l *lostChanges) bans(s *groups.State, removed []ident.AccountID) (out []pendingChange) {
	for _, guest := range l.Added {
		if slices.Contains(removed, guest.Account) && !l.readmitted(s, guest.Account) {
			out = append(out, guest.ban()...)
		}
	}
	return out
}

// readmitted reports whether the nodes' log has admitted an account since the fork.
func (l *lostChanges) readmitted(s *groups.State, id ident.AccountID) bool {
	m := s.Member(id)
	return m != nil && m.Joined > l.Common || s.LastMembership(id) > l.Common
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

// endedMembership returns the commit up to which the memberships of a former member have ended, or 0 for a stranger.
// For a banned guest, that includes the membership that only the lost log had.
func endedMembership(tx *store.Tx, g *group, id ident.AccountID) uint64 {
	last := g.state.LastMembership(id)
	l := lostOf(tx, g.ID)
	isGuest := func(guest lostGuest) bool { return guest.Account == id }
	if l != nil && slices.ContainsFunc(l.Added, isGuest) && slices.Contains(g.state.Banned(), id) {
		return max(last, l.Index)
	}
	return last
}
