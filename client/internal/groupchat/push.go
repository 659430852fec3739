package groupchat

import (
	"slices"

	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
)

// A Membership is the account's place in a group whose keys this device has.
type Membership struct {
	Group   ident.GroupID
	Joined  uint64 // the commit that began it
	Head    uint64 // the newest commit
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
	m.Head, _ = g.State.Head()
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

// AdminsOnly reports whether only admins and moderators can post in a group.
func (c *Groups) AdminsOnly(tx *store.Tx, id ident.GroupID) bool {
	g, err := c.member.Get(tx, id)
	return err == nil && g.State != nil && g.State.Info().AdminsOnly()
}

// SigningKeys returns the public keys of those accounts that are members of a group.
func (c *Groups) SigningKeys(tx *store.Tx, id ident.GroupID, accounts ...ident.AccountID) (keys [][32]byte) {
	g, err := c.member.Get(tx, id)
	if err != nil || g.State == nil {
		return nil
	}
	for _, account := range accounts {
		if m := g.State.Member(account); m != nil {
			keys = append(keys, m.Sign)
		}
	}
	return keys
}

// Writers returns the other members whom a notification may name. It omits those whose messages are not shown, and keys that
// may falsely claim to be a contact's.
func (c *Groups) Writers(tx *store.Tx, id ident.GroupID) []*groups.Member {
	g, err := c.member.Get(tx, id)
	if err != nil || !g.Opens() {
		return nil
	}
	posters := g.State.Posters()
	return slices.DeleteFunc(g.State.Members(), func(m *groups.Member) bool {
		if m.Account == c.core.Me || !posters.Include(m.Account) || c.member.People.Blocked(tx, m.Account) {
			return true
		}
		if c.core.IsTrue(tx, devicesync.ContactApproved, string(m.Account[:])) {
			return !c.member.IsVerified(tx, g, m)
		}
		good, checked := tx.GroupVouched(id, m.Account, m.Joined)
		return checked && !good
	})
}

// NoteKey returns the key of a day's previews in a group, or false if this device cannot derive it.
func (c *Groups) NoteKey(tx *store.Tx, id ident.GroupID, day uint32) (key [16]byte, ok bool) {
	g, err := c.member.Get(tx, id)
	if err != nil || !g.Opens() {
		return key, false
	}
	return g.State.NoteKey(day)
}

func (c *Groups) noteDepartures(tx *store.Tx, g *member.Group, b member.Before) {
	gone := func(m *groups.Member) bool { return g.State.Member(m.Account) == nil }
	if g.Admin() && b.Generation != g.State.Generation() && slices.ContainsFunc(b.Members, gone) {
		c.Hooks.Departure(tx, g.ID.Key())
	}
}
