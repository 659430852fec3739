package member

import (
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
)

// The kinds of store.GroupAsk.
const (
	AskRequest = "request" // Body is an envelope from the GroupAsk namespace
	AskName    = "name"    // Body is an envelope from that namespace with the name of a request
	AskLeave   = "leave"   // Body is a groups.Change in which a member removes itself
	AskLeaf    = "leaf"    // Body is a groups.LeafUpdate
	AskUrgent  = "urgent"  // like AskLeaf, but starts a new generation immediately
	AskReturn  = "return"  // Body is the rejoin request of a member without keys
	AskUndone  = "undone"  // Body is an account that needs a new invitation, and any days of history; always held
	AskDone    = "done"    // Body is the hash of an answered request to delete from the nodes
)

// OfLeaf reports whether a request carries a leaf key.
func OfLeaf(ask *store.GroupAsk) bool { return ask.Kind == AskLeaf || ask.Kind == AskUrgent }

// Rank returns this account's position among the admins. Later admins wait for earlier ones to act first.
func Rank(s *groups.State) (n int) {
	for _, m := range s.Members() {
		if m.Account == s.Self() {
			break
		}
		if m.Role == groups.Admin {
			n++
		}
	}
	return n
}
