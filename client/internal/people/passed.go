package people

import (
	"slices"

	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/text/naming"
	"github.com/starling-swarm/starling/internal/unixms"
)

// A name that comes without a verified profile counts only in the group that it came from, because any admin can invent
// names and members.

// The times of such names. Any profile is newer.
const (
	// ProvisionalNameAt is that of a name which the account has stated itself.
	ProvisionalNameAt unixms.Time = 1
	// passedNameAt is that of a name which a third party has passed on. A peer has one if the user made it a contact under
	// that name, or if release 0.7 has stored it.
	passedNameAt unixms.Time = 2
)

// HasPassedName reports whether the account itself has yet to confirm its name.
func HasPassedName(p store.Peer) bool { return p.NameAt == passedNameAt }

// SetGroupName stores the name of an account in a group's conversation, and reports whether it did. Another's word does not
// replace the account's own.
func (c *People) SetGroupName(tx *store.Tx, id ident.AccountID, stated store.GroupName) bool {
	stated.Name = naming.Clean(stated.Name)
	old := tx.GroupName(stated.Group, id)
	if stated.Name == "" || stated == old || id == c.core.Me {
		return false
	}
	if stated.Passed && old.Name != "" && !old.Passed {
		return false
	}
	tx.SetGroupName(id, stated)
	c.looks.add(id, stated.Name)
	return true
}

// ChosenName returns the name that an account, which may be this one, has given itself as far as a group's conversation
// knows, and when it did.
func (c *People) ChosenName(tx *store.Tx, conversation ident.GroupID, id ident.AccountID) (string, unixms.Time) {
	if id == c.core.Me {
		return naming.Clean(c.core.ProfileName(tx)), MetaProfileChanged.Get(tx)
	}
	if p := tx.Peer(id); p.NameAt > passedNameAt || p.Name != "" && !HasPassedName(p) {
		return naming.Clean(p.Name), p.NameAt
	}
	stated := tx.GroupName(conversation, id)
	if stated.Passed {
		return stated.Name, passedNameAt
	}
	return stated.Name, ProvisionalNameAt
}

// adoptGroupName gives a new contact without a name the one that the user has seen in groups, unless those disagree.
func adoptGroupName(tx *store.Tx, p *Person) {
	if p.Name != "" || p.NameAt > passedNameAt {
		return
	}
	all := tx.GroupNames(p.Account)
	differs := func(n store.GroupName) bool { return n.Name != all[0].Name }
	if len(all) > 0 && !slices.ContainsFunc(all, differs) {
		p.Name, p.NameAt = all[0].Name, passedNameAt
	}
}
