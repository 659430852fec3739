package people

import (
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/text/naming"
	"github.com/starling-swarm/starling/internal/unixms"
)

// The times of names that come without a verified profile. Any profile is newer, and the mark travels with the name to other
// devices and into backups.
const (
	// ProvisionalNameAt is that of a name which the account has stated itself.
	ProvisionalNameAt unixms.Time = 1
	// passedNameAt is that of a name which a third party has passed on.
	passedNameAt unixms.Time = 2
)

// HasPassedName reports whether the account itself has yet to confirm its name.
func HasPassedName(p store.Peer) bool { return p.NameAt == passedNameAt }

// SetPassedName stores the name of an account as another has stated it, or the account itself outside a profile. It reports
// whether it did. That replaces no name from a verified profile, and none of a contact, who gets one only from itself.
func (c *People) SetPassedName(tx *store.Tx, id ident.AccountID, name string, by ident.AccountID) bool {
	name = naming.Clean(name)
	known := tx.Peer(id)
	if name == "" || name == known.Name || id == c.core.Me || known.NameAt > passedNameAt {
		return false
	}
	p, err := c.Get(tx, id)
	if err != nil {
		return false
	}
	if p.Approved && (by != id || c.Name(tx, id) != "") {
		return false
	}
	p.Name, p.NameAt = name, max(p.NameAt, ProvisionalNameAt)
	if by != id {
		p.NameAt = passedNameAt
	}
	c.Save(tx, p)
	return true
}

// ChosenName returns the name that an account has given itself, which may be this one, and when it did.
func (c *People) ChosenName(tx *store.Tx, id ident.AccountID) (string, unixms.Time) {
	if id == c.core.Me {
		return naming.Clean(c.core.ProfileName(tx)), MetaProfileChanged.Get(tx)
	}
	p := tx.Peer(id)
	return naming.Clean(p.Name), p.NameAt
}
