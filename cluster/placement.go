package cluster

import (
	"math"
	"slices"

	"github.com/starling-swarm/starling/cluster/internal/dirstate"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
)

// Replicas and signers are placed by the labels that an admin has confirmed. See docs/host/placement.md.
type (
	Labels       = directory.Labels
	Confirmation = dirstate.Confirmation
	Domain       = dirstate.Domain
	WeakPoint    = dirstate.WeakPoint
)

// Confirm is the verb of an order that confirms the labels of at most MaxConfirmations nodes.
const (
	Confirm          = dirstate.Confirm
	MaxConfirmations = dirstate.MaxConfirmations
)

// The kinds of Domain.
const (
	NodeDomain     = dirstate.NodeDomain
	ZoneDomain     = dirstate.ZoneDomain
	OperatorDomain = dirstate.OperatorDomain
)

// CertifyFounder returns the Config.FounderCertificate that confirms a node's labels when it founds the cluster.
func CertifyFounder(admin private.SigningKey, cluster ident.ClusterID, c Confirmation) []byte {
	return dirstate.CertifyFounder(admin, cluster, c)
}

// Placement describes in a Status how safely and how evenly the data is placed.
type Placement struct {
	Nodes      map[ident.NodeID]NodePlacement
	Spread     bool        // enough operators or zones are confirmed for none to have a majority
	WeakPoints []WeakPoint // among the nodes that are running
	Avoidable  []WeakPoint // that the present nodes need not have, once all are running and confirmed
	Space      *Space      // nil: no node has reported its disk
}

// NodePlacement is one node in a Placement.
type NodePlacement struct {
	Labels            // as in the directory
	Confirmed  bool   // by an admin
	Proposed   Labels // that await a confirmation; zero: none
	Distrusted bool   // it gets no replicas until its operator or zone is confirmed
	Slots      int    // in its replicas, once the moves in progress have completed
	DiskWeight uint16 // the weight that matches its disk; 0: unknown
}

// Space describes the node whose disk fills first.
type Space struct {
	Node      ident.NodeID
	RoomBytes uint64  // of further data in the cluster until then
	Domain    *Domain // of the node, if that must hold a copy of all data
	Reweigh   bool    // weights that match the disks would relieve the node
}

// placementOf assesses a directory, given the status of its nodes.
func placementOf(d *directory.Directory, signers *directory.SignerSet, nodes []NodeStatus) (p Placement) {
	if len(d.Swarms) == 0 {
		return p
	}
	nodes = slices.DeleteFunc(slices.Clone(nodes), func(n NodeStatus) bool { return n.State == directory.Removed })
	a, weights := dirstate.Assess(d), diskWeights(nodes)
	p.Nodes = make(map[ident.NodeID]NodePlacement)
	var down []ident.NodeID
	for _, n := range nodes {
		e, _ := d.Node(n.ID)
		declared, confirmed := d.Annex.Confirmed[n.ID]
		np := NodePlacement{Labels: e.Labels(), Confirmed: confirmed, Distrusted: a.Distrusts(n.ID),
			Slots: a.Slots(n.ID), DiskWeight: weights[n.ID]}
		if !confirmed && !np.IsDefault() {
			np.Proposed = np.Labels
		} else if declared.Unreviewed && np.With(declared.Labels) != np.Labels {
			np.Proposed = np.With(declared.Labels)
		}
		p.Nodes[n.ID] = np
		if !n.Reachable && !n.Slow {
			down = append(down, n.ID)
		}
	}
	p.WeakPoints = dirstate.WeakPoints(d, signers, down)
	p.Spread, p.Avoidable = a.Spreads(), a.Avoidable(signers)
	p.Space = spaceOf(a, nodes)
	if p.Space != nil {
		p.Space.Reweigh = a.Overweight(p.Space.Node, weights)
	}
	return p
}

// capacity returns the bytes that a node could store, or 0 if that is unknown.
func (n *NodeStatus) capacity() float64 { return float64(n.DiskBytes) + float64(n.FreeBytes) }

// diskWeights returns weights in proportion to the storage nodes' disks. The median disk has the default weight, which
// then suits a node that joins later.
func diskWeights(nodes []NodeStatus) map[ident.NodeID]uint16 {
	nodes = slices.DeleteFunc(slices.Clone(nodes), func(n NodeStatus) bool {
		return n.capacity() == 0 || n.Roles&directory.RoleStorage == 0
	})
	var sizes []float64
	for _, n := range nodes {
		sizes = append(sizes, n.capacity())
	}
	slices.Sort(sizes)
	weights := make(map[ident.NodeID]uint16)
	for _, n := range nodes {
		weight := math.Round(directory.DefaultWeight * n.capacity() / sizes[len(sizes)/2])
		weights[n.ID] = uint16(min(max(weight, 1), directory.MaxWeight))
	}
	return weights
}

func spaceOf(a *dirstate.Assessment, nodes []NodeStatus) (s *Space) {
	for _, n := range nodes {
		slots := uint64(a.Slots(n.ID))
		if slots == 0 || n.capacity() == 0 {
			continue
		}
		if room := n.FreeBytes / slots * ident.SlotCount; s == nil || room < s.RoomBytes {
			s = &Space{Node: n.ID, RoomBytes: room}
		}
	}
	if s == nil {
		return nil
	}
	if domain, ok := a.Indispensable(s.Node); ok {
		s.Domain = &domain
	}
	return s
}
