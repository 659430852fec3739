package cluster

import (
	"slices"

	"github.com/starling-swarm/starling/cluster/internal/consensus"
	"github.com/starling-swarm/starling/cluster/internal/dirview"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/wire"
)

// confirmSnapshot returns what other replicas than the leader have of the snapshot that ends with an entry, as
// consensus.Confirm does.
func (n *Node) confirmSnapshot(id ident.SwarmID, own *consensus.Group, replicas []ident.NodeID,
	leader ident.NodeID, index, term uint64) (*consensus.Sum, error) {
	var sums []*consensus.Sum
	members := len(replicas)
	answers := n.peers.GroupStatuses(id, replicas, leader, wire.Peer.BriefStatus)
	if d, _ := n.view.Current(); d != nil && id != ident.DirectoryGroup {
		// Replicas that are gone confirm nothing. This node counts, also while it joins.
		left := slices.DeleteFunc(slices.Clone(replicas), func(r ident.NodeID) bool {
			_, answered := answers[r]
			return r == n.id || r != leader && !answered && dirview.GivenUp(d, r)
		})
		members = min(members, len(left)+1)
	}
	_, rolledBack := own.MissingEntry()
	for _, g := range answers {
		// An empty replica can confirm nothing. Nor can one that lags, if this one has lost what it had.
		if g.Last == 0 || rolledBack && g.Last < index {
			members--
			continue
		}
		sums = append(sums, (*consensus.Sum)(g.Snapshot))
	}
	return consensus.Confirm(index, term, sums, members)
}
