package rebase

import (
	"slices"

	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/ident"
)

// lostInvitations returns invitations for the accounts whose admission was lost, except those that the nodes' log
// has admitted, removed or banned since.
func (c *Rebaser) lostInvitations(l *member.LostChanges, s *groups.State) (out []member.PendingChange, err error) {
	byHistory := map[uint16][]ident.AccountID{}
	for _, a := range l.Added {
		invited := slices.ContainsFunc(s.Invites(), func(in groups.Invite) bool {
			return in.Commit > l.Common && slices.Contains(in.Accounts(), a.Account)
		})
		if l.Readmitted(s, a.Account) || invited || slices.Contains(s.Banned(), a.Account) || a.Account == s.Self() {
			continue
		}
		byHistory[a.History] = append(byHistory[a.History], a.Account)
	}
	for days, accounts := range byHistory {
		some, err := c.admin.WantInvitations(days, accounts)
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
func (c *Rebaser) banRemovedGuests(tx *store.Tx, id ident.GroupID, guests []member.LostGuest) error {
	removed := map[ident.AccountID]bool{}
	for _, row := range tx.GroupChanges(id) {
		w, err := member.DecodePending(row.Want)
		if err != nil {
			return err
		}
		ch, err := groups.DecodeChange(w.Change)
		if err != nil || ch.Return || ch.Kind == groups.KindRole {
			continue
		}
		for _, a := range member.AccountsOf(&ch) {
			removed[a] = ch.Kind == groups.KindRemove || ch.Kind == groups.KindRevokeInvite
		}
	}
	for _, guest := range guests {
		if !removed[guest.Account] {
			continue
		}
		for _, w := range guest.Ban() {
			if _, err := c.QueuePending(tx, id, w); err != nil {
				return err
			}
		}
	}
	return tx.Err()
}
