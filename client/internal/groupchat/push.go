package groupchat

import (
	"slices"

	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
)

// A Membership is the account's place in a group whose keys this device has.
type Membership struct {
	Group   ident.GroupID
	Joined  uint64 // the commit that began it
	Leaving bool   // the admins have yet to end it
	Cursor  envelope.Seq
	Read    private.Key
	Admin   private.Key // zero: the account is no admin
}

// Membership returns the account's place in a group, or false if this device has none of its keys.
func (c *Groups) Membership(tx *store.Tx, id ident.GroupID) (m Membership, ok bool) {
	g, err := c.member.Get(tx, id)
	if err != nil || g.State == nil || !g.Opens() && !g.Leaving {
		return m, false
	}
	m = Membership{Group: id, Leaving: !g.Opens(), Cursor: g.Cursor, Read: g.State.ReadKey()}
	if me := g.State.Member(c.core.Me); me != nil {
		m.Joined = me.Joined
	}
	if g.Admin() {
		m.Admin, _ = g.State.AdminKey()
	}
	return m, true
}

// Ended reports whether this device knows that the account is not a member of a group. It does not while it merely
// lacks the keys.
func (c *Groups) Ended(tx *store.Tx, id ident.GroupID) bool {
	g, err := c.member.Get(tx, id)
	return err != nil || !g.Lives()
}

// Members returns the members of a group whose keys this device has.
func (c *Groups) Members(tx *store.Tx, id ident.GroupID) (out []ident.AccountID) {
	if g, err := c.member.Get(tx, id); err == nil && g.State != nil {
		for _, m := range g.State.Members() {
			out = append(out, m.Account)
		}
	}
	return out
}

func (c *Groups) noteDepartures(tx *store.Tx, g *member.Group, b member.Before) {
	gone := func(m *groups.Member) bool { return g.State.Member(m.Account) == nil }
	if g.Admin() && b.Generation != g.State.Generation() && slices.ContainsFunc(b.Members, gone) {
		c.Hooks.Departure(tx, g.ID.Key())
	}
}
