package people

import (
	"slices"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/text/naming"
)

// Shown is the name under which a conversation shows an account.
type Shown struct {
	Name        string // the user's nickname for it, or else its own name; "" if there is none
	Unconfirmed bool   // Name is only the word of an admin
	Namesake    bool   // Name looks like that of the user, a contact or another member, so it needs a mark
	Withheld    bool   // see Announced
}

// GroupOf returns the group of a conversation, or zero for a direct one.
func GroupOf(conversation string) ident.GroupID {
	if id, err := ident.ParseGroupID(conversation); err == nil {
		return id
	}
	return ident.GroupID{}
}

// Shown returns the name of an account in a conversation. A zero group stands for any direct one. All front ends get their
// names from here.
func (c *People) Shown(tx *store.Tx, group ident.GroupID, id ident.AccountID) Shown {
	s := c.nameIn(tx, group, id)
	s.Namesake = c.isNamesake(tx, group, id, s.Name)
	return s
}

// Direct is Shown for a direct conversation.
func (c *People) Direct(tx *store.Tx, id ident.AccountID) Shown {
	return c.Shown(tx, ident.GroupID{}, id)
}

// Announced is Shown for a line that the user has not asked for, such as a notice. A member who may not post could
// otherwise write there by choosing a name, so it gets only a name that the user has accepted. Those who may post see all
// names, because they moderate.
func (c *People) Announced(tx *store.Tx, group ident.GroupID, id ident.AccountID) Shown {
	if group == (ident.GroupID{}) || id == c.core.Me || c.Hooks.MayPost(tx, group, id) || c.Hooks.MayPost(tx, group, c.core.Me) {
		return c.Shown(tx, group, id)
	}
	name := c.document(tx, devicesync.ContactNick, id)
	if name == "" {
		name = c.document(tx, devicesync.ContactName, id)
	}
	// A contact who had no name when the user added it keeps its first one there only on a rename.
	if name == "" && c.core.IsTrue(tx, devicesync.ContactApproved, string(id[:])) {
		name = tx.Peer(id).Name
	}
	return Shown{Name: name, Namesake: c.isNamesake(tx, group, id, name), Withheld: true}
}

// Spoken returns the name of the account id for use in a sentence.
func (s Shown) Spoken(id ident.AccountID) string {
	short := core.Short(id) + "…"
	switch {
	case s.Name == "":
		return short
	case s.Namesake:
		return naming.Marked(naming.Spoken(s.Name), short)
	}
	return naming.Spoken(s.Name)
}

func (c *People) document(tx *store.Tx, f devicesync.Field, id ident.AccountID) string {
	b, _ := c.core.Docs(tx).Get(f, string(id[:]))
	return naming.Clean(string(b))
}

// nameIn is Shown without Namesake.
func (c *People) nameIn(tx *store.Tx, group ident.GroupID, id ident.AccountID) Shown {
	if id == c.core.Me {
		return Shown{Name: c.core.ProfileName(tx)}
	}
	if nick := c.document(tx, devicesync.ContactNick, id); nick != "" {
		return Shown{Name: nick}
	}
	p := tx.Peer(id) // Get would derive the mailbox and check the certificates
	if p.Name != "" && !HasPassedName(p) {
		return Shown{Name: p.Name}
	}
	if accepted := c.document(tx, devicesync.ContactName, id); accepted != "" {
		return Shown{Name: accepted}
	}
	if p.NameAt > passedNameAt { // it has removed its name
		return Shown{}
	}
	if stated := tx.GroupName(group, id); stated.Name != "" {
		return Shown{Name: stated.Name, Unconfirmed: stated.Passed}
	}
	return Shown{Name: p.Name, Unconfirmed: p.Name != ""}
}

// isNamesake reports whether id could be mistaken for another account under a name. The user's nicknames need no mark.
func (c *People) isNamesake(tx *store.Tx, group ident.GroupID, id ident.AccountID, name string) bool {
	if name == "" || id == c.core.Me || c.document(tx, devicesync.ContactNick, id) != "" {
		return false
	}
	c.updateLooks(tx)
	look := c.looks.of(name)
	return slices.ContainsFunc(c.looks.accounts[look], func(other ident.AccountID) bool {
		if other == id || !c.isFamiliar(tx, group, other) {
			return false
		}
		current := c.nameIn(tx, group, other).Name
		return current != "" && c.looks.of(current) == look
	})
}

// isFamiliar reports whether the user expects an account in a conversation.
func (c *People) isFamiliar(tx *store.Tx, group ident.GroupID, id ident.AccountID) bool {
	if id == c.core.Me || c.core.IsTrue(tx, devicesync.ContactApproved, string(id[:])) {
		return true
	}
	if c.document(tx, devicesync.ContactNick, id) != "" {
		return true
	}
	return group != (ident.GroupID{}) && c.Hooks.InGroup(tx, group, id)
}

// looks lists the accounts that have ever had a name of each look in this process. It only grows, so that a transaction
// that is rolled back cannot make it wrong. The store's lock guards it.
type looks struct {
	accounts map[string][]ident.AccountID // nil until it is first needed
	byName   map[string]string            // caches naming.Look

	// The documents whose names it has.
	docs     *devicesync.Replica
	revision uint64
}

func (l *looks) of(name string) string {
	look, ok := l.byName[name]
	if !ok {
		look = naming.Look(name)
		l.byName[name] = look
	}
	return look
}

func (l *looks) add(id ident.AccountID, name string) {
	if l.accounts == nil || name == "" {
		return
	}
	if look := l.of(name); !slices.Contains(l.accounts[look], id) {
		l.accounts[look] = append(l.accounts[look], id)
	}
}

// updateLooks adds the names that Save and SetGroupName have not.
func (c *People) updateLooks(tx *store.Tx) {
	l, docs := &c.looks, c.core.Docs(tx)
	if l.accounts == nil {
		l.accounts, l.byName = map[string][]ident.AccountID{}, map[string]string{}
		tx.EachName(l.add)
		if tx.Err() != nil {
			defer func() { l.accounts = nil }()
		}
	}
	if l.docs == docs && l.revision == docs.Revision() {
		return
	}
	l.docs, l.revision = docs, docs.Revision()
	l.add(c.core.Me, c.core.ProfileName(tx))
	for _, subject := range docs.Subjects(devicesync.Contacts) {
		if len(subject) != len(ident.AccountID{}) {
			continue
		}
		for _, f := range []devicesync.Field{devicesync.ContactNick, devicesync.ContactName} {
			name, _ := docs.Get(f, subject)
			l.add(ident.AccountID([]byte(subject)), string(name))
		}
	}
}
