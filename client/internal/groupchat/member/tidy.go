package member

import (
	"slices"

	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/ident"
)

// TidyGroup drops a group's stale markers.
func (c *Engine) TidyGroup(tx *store.Tx, g *Group) error {
	if g.State == nil {
		return tx.Err()
	}
	for _, e := range tx.TasksOfGroup(g.ID, "") {
		if stale := c.ruleOf(e).stale; stale != nil && stale(tx, g, e) {
			tx.DropGroupTasks(g.ID, e.Kind)
		}
	}
	return tx.Err()
}

// NotMember is the AccountTask.Stale of markers that end with their account's membership.
func NotMember[T any](_ *store.Tx, g *Group, who ident.AccountID, _ T) bool {
	return g.State.Member(who) == nil
}

// NotRejoining is the AccountTask.Stale of markers that end with their account's request to rejoin.
func NotRejoining[T any](tx *store.Tx, g *Group, who ident.AccountID, _ T) bool {
	asked := slices.ContainsFunc(tx.GroupAsks(g.ID), func(ask store.GroupAsk) bool {
		return ask.Kind == AskReturn && ask.Account == who
	})
	return !asked && !HasPendingChange(tx, g.ID, who)
}
