package groupchat

import (
	"slices"

	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/ident"
)

// tidyGroup drops a group's stale markers.
func (c *Groups) tidyGroup(tx *store.Tx, g *group) error {
	if g.state == nil {
		return tx.Err()
	}
	for _, e := range tx.GroupTasks() {
		if stale := c.ruleOf(e).stale; e.Group == g.ID && stale != nil && stale(tx, g, e) {
			tx.DropGroupTasks(g.ID, e.Kind)
		}
	}
	return tx.Err()
}

// notMember is the AccountTask.Stale of markers that end with their account's membership.
func notMember[T any](_ *store.Tx, g *group, who ident.AccountID, _ T) bool {
	return g.state.Member(who) == nil
}

// notRejoining is the AccountTask.Stale of markers that end with their account's request to rejoin.
func notRejoining[T any](tx *store.Tx, g *group, who ident.AccountID, _ T) bool {
	asked := slices.ContainsFunc(tx.GroupAsks(g.ID), func(ask store.GroupAsk) bool {
		return ask.Kind == askReturn && ask.Account == who
	})
	return !asked && !hasPendingChange(tx, g.ID, who)
}
