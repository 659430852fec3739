package cluster

import (
	"context"

	"github.com/starling-swarm/starling/cluster/internal/peers"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// askLastTerms sets the LastTerm of the replicas whose status lacks it, as that of an earlier release does.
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

// checkRestarts refuses a removal after which a swarm would continue from the log of an older term. That happens if
// one of its replicas runs an earlier release, because all of them then choose the longest log.
func (n *Node) checkRestarts(ctx context.Context, v *removalView, swarms []ident.SwarmID) error {
	for _, id := range swarms {
		w, _ := v.d.Swarm(id)
		status := groupStatus(id, w.Members(), v.answers)
		chosen := status.bestCopy().Node
		if err := n.askLastTerms(ctx, &status); err != nil {
			return err
		}
		if best := status.bestCopy(); status.replica(chosen).LastTerm < best.LastTerm {
			return fault.New(fault.Invalid, opRemove, "nodes of an earlier release would continue swarm %s from a "+
				"copy that may lack mail: upgrade them, or first run swarmd swarm accept %s --yes on node %s",
				id, id, best.Node.Short())
		}
	}
	return nil
}
