package circuit

import (
	"slices"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/transport/rpc"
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
	if n.trustedView() != nil {
		for i := range n.view.dir.Nodes {
			if m := &n.view.dir.Nodes[i]; m.State == directory.Alive {
				add(m.ID, m.ClientAddrs)
			}
		}
	}
	for _, b := range n.cluster.Bootstrap {
		add(b.NodeID, b.ClientAddrs)
	}
	n.rng.Shuffle(len(out), func(i, j int) { out[i], out[j] = out[j], out[i] })
	slices.SortStableFunc(out, func(a, b source) int { return n.sourceRank(a) - n.sourceRank(b) })
	return out
}

// SetCluster replaces the cluster file, and asks its nodes for the directory. With another root key, the next
// directory need not follow the present one.
func (n *Network) SetCluster(file *directory.ClusterFile) {
	n.mu.Lock()
	newRoot := file.RootKey() != n.cluster.RootKey()
	n.cluster, n.missed = file, nil
	n.mu.Unlock()
	if newRoot { // the former nodes may still be running
		n.endAll(fault.New(fault.Unavailable, "use circuit", "the cluster has a new link"))
	}
	n.suspectMove()
	n.refetch()
}

// trusted returns the cluster file, and the current view unless it was verified under another root key.
func (n *Network) trusted() (*directory.ClusterFile, *view) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.cluster, n.trustedView()
}

// trustedView returns the view of trusted. n.mu is held.
func (n *Network) trustedView() *view {
	if n.view == nil || n.view.file.RootKey() != n.cluster.RootKey() {
		return nil
	}
	return n.view
}

func (n *Network) sourceRank(s source) int {
	if g := n.guards[s.id]; g != nil && g.up() && !n.clock.inDoubt() { // a doubted time needs several nodes
		return 0
	}
	return 1
}
