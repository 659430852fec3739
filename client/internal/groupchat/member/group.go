package member

import (
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/membership"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/ident"
)

// Group is this device's copy of a closed group. It and its state are accessed only inside store
// transactions, which serialize access.
type Group struct {
	store.Group
	State  *groups.State // nil: no keys
	Record membership.Record

	// The following fields are not stored.
	View     membership.View // see Settle
	Next     []membership.Action
	Unshared bool      // the record has facts that the next Settle sends to the account's other devices
	AskedAt  time.Time // when this device last stored the join request
	welcomed uint64    // the head of the newest welcome that askAfterWelcome acted on
	migrated []byte    // the encoded record that Get made of an oldMembership, until Settle replaces that
	// RemovalStands is set once a message has waited in vain for a rejoin, so that no other waits.
	RemovalStands bool
}

// Lives reports whether the group can still change.
func (g *Group) Lives() bool {
	switch g.View.Status {
	case membership.Waiting, membership.Joined, membership.Returning:
		return true
	case membership.Left:
		return g.Leaving
	}
	return false
}

// Admin reports whether this account may change the group.
func (g *Group) Admin() bool {
	return g.Opens() && g.State.Admin()
}

// Opens reports whether this device has the group's keys.
func (g *Group) Opens() bool { return g.State != nil && !g.Leaving }

// Asked reports whether the account waits for the answer to a join request that the nodes have stored.
func (g *Group) Asked() bool { return g.View.Attempt != nil && g.View.Attempt.Request.Stored }

// AwaitsKeys reports whether this device waits for the group's keys, and so cannot tell members from strangers.
func (g *Group) AwaitsKeys() bool { return g.State == nil && g.Lives() }

// AwaitsWelcome reports whether an admin may still grant a rejoin request of the account.
func (g *Group) AwaitsWelcome() bool { return len(g.Record.Candidates(true)) > 0 }

// OpenInvite returns the open invitation for an account, or nil.
func (g *Group) OpenInvite(id ident.AccountID) *groups.Invite {
	if g.State == nil {
		return nil
	}
	for _, in := range g.State.Invites() {
		if slices.Contains(in.Accounts(), id) {
			return &in
		}
	}
	return nil
}

// Joined returns the index of the commit that began the membership whose keys this device has.
func (g *Group) Joined() uint64 {
	if me := g.State.Member(g.State.Self()); me != nil {
		return me.Joined
	}
	return max(g.Record.Term.Joined, 1) // the follow loop will detect the removal
}

// Due returns the attempt of the first action with a verb, and whether there is one.
func (g *Group) Due(verb membership.Verb) (membership.Attempt, bool) {
	for _, action := range g.Next {
		if action.Verb == verb {
			return action.Attempt, true
		}
	}
	return membership.Attempt{}, false
}

// Invitation returns the invitation that the user is shown, or nil.
func (g *Group) Invitation() *groups.Invitation {
	var secret []byte
	switch {
	case g.View.Attempt != nil:
		secret = g.View.Attempt.Invitation.Secret
	case g.View.Offer != nil:
		secret = g.View.Offer.Secret
	}
	in, err := groups.DecodeInvitation(secret)
	if err != nil {
		return nil
	}
	return in
}

// Before is a snapshot of a group before a commit.
type Before struct {
	Index      uint64
	Head       [32]byte // the hash of that commit
	Generation ident.GroupGeneration
	Info       groups.Info
	Members    []*groups.Member // sorted by account; read-only
	Invites    []groups.Invite
}

// BeforeOf returns the snapshot of a state.
func BeforeOf(s *groups.State) Before {
	index, head := s.Head()
	return Before{Index: index, Head: head, Generation: s.Generation(), Info: s.Info(), Members: s.Members(),
		Invites: s.Invites()}
}

// Member returns a member as it was before the commit, or a zero Member.
func (b *Before) Member(id ident.AccountID) *groups.Member {
	for _, m := range b.Members {
		if m.Account == id {
			return m
		}
	}
	return new(groups.Member)
}

// TimerOf returns the lifetime of a group's messages in seconds, or 0 if they do not expire. Without the keys of a
// membership, it is the last one that the account knew.
func (c *Engine) TimerOf(tx *store.Tx, g *Group) uint32 {
	switch {
	case g.State != nil:
		return min(g.State.Info().Timer, devicesync.MaxTimer)
	case g.Lives():
		return c.sharedTimer(tx, g.ID)
	}
	return 0
}

func (c *Engine) sharedTimer(tx *store.Tx, id ident.GroupID) uint32 {
	b, _ := c.Core.Docs(tx).Get(devicesync.GroupTimer, string(id[:]))
	return uint32(min(devicesync.AsUint(b), devicesync.MaxTimer))
}

// ShareTimer writes a group's timer to the groups document.
func (c *Engine) ShareTimer(tx *store.Tx, id ident.GroupID, seconds uint32) error {
	if c.sharedTimer(tx, id) == seconds {
		return nil
	}
	return c.Core.Docs(tx).Set(c.Core.NowMS(), devicesync.GroupTimer, string(id[:]), devicesync.Uint(uint64(seconds)))
}
