package histories

import (
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync/history"
	"github.com/starling-swarm/starling/internal/ident"
)

// The lists of a group that has ended cannot be read again, so its names travel with the history.

// packGroupNames adds the names that an account has in groups, and reports whether they fit.
func packGroupNames(tx *store.Tx, p *history.Packer, id ident.AccountID) bool {
	for _, n := range tx.GroupNames(id) {
		if !p.GroupName(&history.GroupName{Account: id, Group: n.Group, Passed: n.Passed, Name: n.Name}) {
			return false
		}
	}
	return true
}

// groupName adds a name unless this device has one, which may be newer.
func (im *importer) groupName(rec *history.GroupName) {
	if im.tx.GroupName(rec.Group, rec.Account).Name == "" {
		im.c.people.SetGroupName(im.tx, rec.Account, store.GroupName{Group: rec.Group, Name: rec.Name, Passed: rec.Passed})
	}
}
