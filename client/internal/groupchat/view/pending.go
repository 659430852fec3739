package view

import (
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/ident"
)

// pendingOf describes a change for display.
func pendingOf(w *member.PendingChange) (out []Pending) {
	if w.Leave {
		return []Pending{{Kind: "leave"}}
	}
	if w.Info != nil {
		return []Pending{{Kind: "info"}}
	}
	ch, err := groups.DecodeChange(w.Change)
	if err != nil {
		return nil
	}
	kinds := map[groups.Kind]string{groups.KindAdd: "add", groups.KindRemove: "remove",
		groups.KindRole: "role", groups.KindInfo: "info", groups.KindRekey: "rekey",
		groups.KindInvite: "invite", groups.KindRevokeInvite: "invite", groups.KindDisband: "disband"}
	kind := kinds[ch.Kind]
	var who []ident.AccountID
	for _, t := range ch.Targets {
		who = append(who, t.Account)
	}
	who = append(who, ch.Accounts...)
	if len(ch.Invite.For) > 0 {
		kind, who = "add", append(who, ch.Invite.Accounts()...)
	}
	if len(who) == 0 {
		return []Pending{{Kind: kind}}
	}
	for _, id := range who {
		out = append(out, Pending{Kind: kind, Account: id})
	}
	return out
}

// heldRequests returns the number of accounts that wait for this admin's approval.
func heldRequests(tx *store.Tx, g *member.Group) (n int) {
	if !g.Admin() {
		return 0
	}
	for _, ask := range tx.GroupAsks(g.ID) {
		if ask.Held && (ask.Kind == member.AskRequest || ask.Kind == member.AskReturn || ask.Kind == member.AskUndone) {
			n++
		}
	}
	return n
}
