package groupchat

import (
	"strings"

	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/ident"
)

// tidyGroup deletes the markers of rejoin requests that were not granted, of closed invitations and of former members.
func (c *Groups) tidyGroup(tx *store.Tx, g *group) error {
	if g.state == nil {
		return tx.Err()
	}
	waits := map[ident.AccountID]bool{}
	for _, ask := range tx.GroupAsks(g.ID) {
		waits[ask.Account] = waits[ask.Account] || ask.Kind == askReturn
	}
	for _, row := range tx.GroupChanges(g.ID) {
		about, _ := concern(&row)
		for _, s := range about {
			if id := (ident.AccountID{}); len(s) == len(id) {
				waits[ident.AccountID([]byte(s))] = true
			}
		}
	}
	for _, e := range tx.GroupTasks() {
		if e.Group != g.ID {
			continue
		}
		for _, kind := range []string{taskBack, taskSince} {
			if who, ok := strings.CutPrefix(e.Kind, kind); ok {
				if id, err := ident.ParseAccountID(who); err != nil || !waits[id] {
					tx.DropGroupTasks(g.ID, e.Kind)
				}
			}
		}
		if who, ok := strings.CutPrefix(e.Kind, taskSent); ok {
			if id, err := ident.ParseAccountID(who); err != nil || g.openInvite(id) == nil {
				tx.DropGroupTasks(g.ID, e.Kind)
			}
		}
		if who, ok := strings.CutPrefix(e.Kind, taskShut); ok {
			id, err := ident.ParseAccountID(who)
			if m := g.state.Member(id); err != nil || m == nil || !isShutOut(tx, g, m) {
				tx.DropGroupTasks(g.ID, e.Kind)
			}
		}
		for _, kind := range []string{taskDoubted, taskChecked} {
			if who, ok := strings.CutPrefix(e.Kind, kind); ok {
				if id, err := ident.ParseAccountID(who); err != nil || g.state.Member(id) == nil {
					tx.DropGroupTasks(g.ID, e.Kind)
				}
			}
		}
	}
	return tx.Err()
}
