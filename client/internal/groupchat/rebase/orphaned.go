package rebase

import (
	"slices"

	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/ident"
)

// An admin who has deleted her account since the backup will not store her lost commits again.

func (c *Rebaser) isDeleted(tx *store.Tx, id ident.AccountID) bool {
	chain, _, _ := c.Chain(tx, id) // without a chain nothing is known
	return chain.Deleted()
}

// knowsDeletion reports whether a former member of s is known to have deleted its account.
func (c *Rebaser) knowsDeletion(s *groups.State) (known bool) {
	_ = c.Core.View(func(tx *store.Tx) error { // the caller's next transaction reports a failure
		known = slices.ContainsFunc(s.Former(), func(id ident.AccountID) bool { return c.isDeleted(tx, id) })
		return nil
	})
	return known
}

// isOrphaned reports whether all admins of s are known to have deleted their accounts.
func (c *Rebaser) isOrphaned(tx *store.Tx, s *groups.State) bool {
	remains := func(m *groups.Member) bool { return m.Role == groups.Admin && !c.isDeleted(tx, m.Account) }
	return !slices.ContainsFunc(s.Members(), remains)
}
