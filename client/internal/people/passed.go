package people

import (
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/naming"
	"github.com/starling-swarm/starling/internal/unixms"
)

// passedNameAt is the time of a name that a third party has passed on. Any profile is newer, and the mark travels with
// the name to other devices and into backups.
const passedNameAt unixms.Time = 2

// HasPassedName reports whether the account itself has yet to confirm its name.
func HasPassedName(p store.Peer) bool { return p.NameAt == passedNameAt }

// SetPassedName stores a name that a third party has passed on, unless the account is a contact or has a name. It reports
// whether it did.
func (c *People) SetPassedName(tx *store.Tx, id ident.AccountID, name string) bool {
	name = naming.Clean(name)
	if name == "" || id == c.core.Me || c.Name(tx, id) != "" {
		return false
	}
	p, err := c.Get(tx, id)
	if err != nil || p.Approved || p.NameAt != 0 {
		return false
	}
	p.Name, p.NameAt = name, passedNameAt
	c.Save(tx, p)
	return true
}
