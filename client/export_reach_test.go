package client

import (
	"github.com/starling-swarm/starling/groups"
)

// CurrentLeaf returns the leaf key to which the current generation's slot is encrypted.
func (l Loot) CurrentLeaf() *groups.LeafUpdate {
	me := l.keys.Member(l.keys.Self())
	return &groups.LeafUpdate{Number: me.LeafNumber, Leaf: me.Leaf}
}

// State returns the stolen state.
func (l Loot) State() *groups.State { return l.keys }
