package circuit

import (
	"slices"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/rpc"
)

// source is a node that can be asked for the directory.
type source struct {
	id    ident.NodeID
	addrs []string
}

// sources returns the nodes to ask: connected guards first, then all others in random order.
func (n *Network) sources() (out []source) {
	n.mu.Lock()
	defer n.mu.Unlock()
	add := func(id ident.NodeID, addrs []string) {
		addrs = rpc.Dialable(addrs)
		switch i := slices.IndexFunc(out, func(s source) bool { return s.id == id }); {
		case i >= 0: // a new cluster file may know that the node has moved
			all := slices.Concat(out[i].addrs, addrs)
			out[i].addrs = slices.Compact(slices.Sorted(slices.Values(all)))
		case len(addrs) > 0:
			out = append(out, source{id, addrs})
		}
	}
	if n.view != nil {
		for i := range n.view.dir.Nodes {
			if m := &n.view.dir.Nodes[i]; m.State == directory.Alive {
				add(m.ID, m.ClientAddrs)
			}
		}
	}
	for _, b := range n.bootstrap {
		add(b.NodeID, b.ClientAddrs)
	}
	n.rng.Shuffle(len(out), func(i, j int) { out[i], out[j] = out[j], out[i] })
	slices.SortStableFunc(out, func(a, b source) int { return n.sourceRank(a) - n.sourceRank(b) })
	return out
}

// SetBootstrap replaces the nodes of the cluster file, and asks them for the directory.
func (n *Network) SetBootstrap(nodes []directory.Bootstrap) {
	n.mu.Lock()
	n.bootstrap = nodes
	n.mu.Unlock()
	n.refetch()
}

func (n *Network) sourceRank(s source) int {
	if g := n.guards[s.id]; g != nil && g.up() && !n.clock.inDoubt() { // a doubted time needs several nodes
		return 0
	}
	return 1
}
