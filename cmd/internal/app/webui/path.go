package webui

import (
	"slices"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/ident"
)

// hop is a server on the way to the account's mailbox.
type hop struct {
	Node        ident.NodeID
	Role, Knows string // IDs of messages
}

// hopsOf describes each server of a circuit once. In a small cluster, one server has several parts.
func hopsOf(c client.Circuit) (hops []hop) {
	for _, node := range append(c.Path[:], c.Storage) {
		if node.IsZero() || slices.ContainsFunc(hops, func(h hop) bool { return h.Node == node }) {
			continue
		}
		h := hop{node, msg("Relay"), msg("Knows the servers before and after it.")}
		switch entry, storage := node == c.Path[0], node == c.Storage; {
		case entry && storage:
			h.Role = msg("Entry and storage server")
			h.Knows = msg("Knows your address and your mailbox, and can see whom you write to.")
		case entry:
			h.Role, h.Knows = msg("Entry server"), msg("Knows your address, and when you send and receive.")
		case storage:
			h.Role, h.Knows = msg("Storage server"), msg("Holds your encrypted mailbox, and sees when mail arrives.")
		}
		hops = append(hops, h)
	}
	return hops
}
