package member

import (
	"slices"

	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// LostChanges is the effect of the commits that a device has abandoned. It is stored as JSON in the note of
// MarkerLost, until core.RestoreWindow has passed.
type LostChanges struct {
	Common     uint64                // the index of the last commit that both logs have
	Index      uint64                // of the last lost commit
	Generation ident.GroupGeneration // the last lost one

	Removed   []groups.Target   `json:",omitempty"`
	Rejoined  []ident.AccountID `json:",omitempty"` // those of Removed that were admitted or invited again
	Banned    []ident.AccountID `json:",omitempty"`
	Roles     []LostRole        `json:",omitempty"`
	Added     []LostGuest       `json:",omitempty"` // members and invitees
	Withdrawn []LostInvite      `json:",omitempty"`
	From, To  groups.Info       // equal if unknown
}

// LostRole is a promotion or demotion that a restore has undone.
type LostRole struct {
	Target   groups.Target
	From, To groups.Role
}

// LostGuest is an account whose admission or invitation a restore has undone, with its days of history.
type LostGuest struct {
	Account ident.AccountID
	History uint16
}

// A LostInvite is a link, or the place of Account in an invitation.
type LostInvite struct {
	Serial  uint64
	Account *ident.AccountID `json:",omitempty"`
}

// LostOf returns the changes that noteLost stored, or nil.
func LostOf(tx *store.Tx, id ident.GroupID) *LostChanges {
	l, _ := MarkerLost.Note(tx, id)
	return l
}

// Intruders returns the members of s whose removal was lost.
func (l *LostChanges) Intruders(s *groups.State) []groups.Target {
	return slices.DeleteFunc(slices.Clone(l.Removed), func(t groups.Target) bool {
		m := s.Member(t.Account)
		return m == nil || m.Joined != t.Joined
	})
}

// CheckRepaired fails while a member whose removal was lost could read new messages, or while this device has
// yet to invite those whose admission was lost.
func (c *Engine) CheckRepaired(tx *store.Tx, g *Group) error {
	if err := c.checkContinued(tx, g); err != nil {
		return err
	}
	l := LostOf(tx, g.ID)
	if l != nil && (TaskRedo.Has(tx, g.ID) || len(l.Added) > 0 && len(tx.GroupChanges(g.ID)) > 0) {
		return fault.New(fault.Unavailable, "send to group", "this device first repeats the changes that a restore "+
			"of the cluster has undone; the message stays queued")
	}
	if err := c.checkRevived(tx, g); err != nil || l == nil {
		return err
	}
	for _, t := range l.Intruders(g.State) {
		if slices.Contains(l.Rejoined, t.Account) {
			return fault.New(fault.Unavailable, "send to group", "a restore of the cluster has brought back the former keys of %s; "+
				"the message stays queued until an admin replaces them, for at most 14 days", c.NameOf(tx, g.ID, t.Account))
		}
	}
	return nil
}

// EndedMembership returns the commit up to which the memberships of a former member have ended, or 0 for a stranger.
// For a banned guest, that includes the membership that only the lost log had.
func EndedMembership(tx *store.Tx, g *Group, id ident.AccountID) uint64 {
	last := g.State.LastMembership(id)
	l := LostOf(tx, g.ID)
	isGuest := func(guest LostGuest) bool { return guest.Account == id }
	if l != nil && slices.ContainsFunc(l.Added, isGuest) && slices.Contains(g.State.Banned(), id) {
		return max(last, l.Index)
	}
	return last
}

// Bans is like banRemovedGuests for a removal that follows noteLost. It skips the accounts that s has admitted again.
func (l *LostChanges) Bans(s *groups.State, removed []ident.AccountID) (out []PendingChange) {
	for _, guest := range l.Added {
		if slices.Contains(removed, guest.Account) && !l.Readmitted(s, guest.Account) {
			out = append(out, guest.Ban()...)
		}
	}
	return out
}

// Ban returns the changes that keep the guest out, even if it has been invited again and so has keys.
func (g LostGuest) Ban() []PendingChange {
	ban := groups.Change{Kind: groups.KindRevokeInvite, Ban: true, Accounts: []ident.AccountID{g.Account}}
	return []PendingChange{WantChange(ban), WantChange(groups.Change{Kind: groups.KindRekey})}
}

// Readmitted reports whether the nodes' log has admitted an account since the fork.
func (l *LostChanges) Readmitted(s *groups.State, id ident.AccountID) bool {
	m := s.Member(id)
	return m != nil && m.Joined > l.Common || s.LastMembership(id) > l.Common
}
