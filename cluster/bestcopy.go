package cluster

import (
	"context"

	"github.com/starling-swarm/starling/cluster/internal/consensus"
	"github.com/starling-swarm/starling/cluster/internal/peers"
	"github.com/starling-swarm/starling/cluster/internal/swarm"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/transport/wire"
)

// bestCopy returns the replica with the most up-to-date log; see swarm.BestLog. Its Last is 0 if no replica that
// answers has a log.
func (w *SwarmStatus) bestCopy() ReplicaStatus {
	logs := make(map[ident.NodeID]consensus.Position)
	for _, r := range w.Replicas {
		logs[r.Node] = r.end()
	}
	return w.replica(swarm.BestLog(logs))
}

// end returns the position of the last entry of a replica.
func (r ReplicaStatus) end() consensus.Position {
	return consensus.Position{Term: r.LastTerm, Index: r.Last}
}

// replica returns the status of a node's replica, or the zero value if it has none.
func (w *SwarmStatus) replica(id ident.NodeID) ReplicaStatus {
	for _, r := range w.Replicas {
		if r.Node == id {
			return r
		}
	}
	return ReplicaStatus{}
}

// statusOfEntry returns the status of any node with the details of one entry, or nil if the node does not answer.
func (n *Node) statusOfEntry(ctx context.Context, node ident.NodeID, group ident.SwarmID, index uint64) *wire.NodeStatus {
	if node == n.id {
		s := n.briefStatus()
		n.addEntry(s, group, index)
		return s
	}
	ask := func(p wire.Peer, ctx context.Context) (*wire.NodeStatus, error) {
		return p.StatusOfEntry(ctx, group, index)
	}
	return n.peers.Ask(ctx, []ident.NodeID{node}, ask)[node]
}

// askLastTerms sets the LastTerm of the replicas whose status lacks it, as it does while they know a leader.
// Errors: Unavailable.
func (n *Node) askLastTerms(ctx context.Context, w *SwarmStatus) error {
	ctx, cancel := context.WithTimeout(ctx, peers.Timeout)
	defer cancel()
	for i := range w.Replicas {
		r := &w.Replicas[i]
		if r.Last == 0 || r.LastTerm != 0 {
			continue
		}
		g, ok := peers.GroupIn(n.statusOfEntry(ctx, r.Node, w.ID, r.Last), w.ID)
		if !ok {
			return fault.New(fault.Unavailable, "compare logs", "node %s does not answer", r.Node.Short())
		}
		r.LastTerm = g.EntryTerm
		if g.Snapshot != nil && g.Snapshot.Index == r.Last {
			r.LastTerm = g.Snapshot.Term
		}
	}
	return nil
}
