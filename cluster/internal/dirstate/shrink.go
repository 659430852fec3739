package dirstate

import (
	"slices"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// Remove keeps the number of replicas, so it waits if no other node can take one. Shrink and Lost lower that
// number instead. It rises again as nodes join.

// MaxOrderNodes is the number of nodes that fit into one order.
const MaxOrderNodes = 5

// RequireShrinking returns nil if the nodes of d can follow a Shrink or Lost order. Lost nodes need not, since they
// can no longer be upgraded. Errors: Invalid with fault.ErrVersion.
func RequireShrinking(d *directory.Directory, lost []ident.NodeID) error {
	rest := directory.Directory{Nodes: slices.DeleteFunc(slices.Clone(d.Nodes),
		func(n directory.Node) bool { return slices.Contains(lost, n.ID) })}
	return rest.Require("shrinking the cluster", directory.ShrinkProtocol)
}

// shrink follows a Shrink or Lost order and reports whether that has changed the directory.
func (s *State) shrink(o *Order) (changed bool, err error) {
	nodes := append([]ident.NodeID{o.Node}, o.Others...)
	if err := s.checkShrink(o.Verb, nodes); err != nil {
		return false, err
	}
	for _, id := range nodes {
		i, _ := s.find(id)
		s.nodes[i].wanted = Remove
	}
	if o.Verb == Lost {
		s.dropLostReplicas(nodes)
		changed = true
	} else {
		changed = s.dropSurplusReplicas(nodes)
	}
	if NeedsShortPaths(s.listing(), nodes) {
		s.params.SetGrows()
		changed = true
	}
	return s.updateStates() || changed, nil // before any replica is moved to these nodes
}

// checkShrink returns the reason to refuse a Shrink or Lost order.
func (s *State) checkShrink(verb Verb, nodes []ident.NodeID) error {
	const op = "remove nodes"
	var lost []ident.NodeID
	if verb == Lost {
		lost = nodes
	}
	if err := RequireShrinking(s.listing(), lost); err != nil {
		return err
	}
	for _, id := range nodes {
		n, ok := s.Node(id)
		switch {
		case !ok:
			return fault.New(fault.NotFound, op, "the directory does not list node %s", id.Short())
		case verb == Lost && s.signs(n.Key):
			return fault.New(fault.Denied, op, "node %s is still a signer", id.Short())
		}
	}
	if Homes(s.listing(), nodes) == 0 {
		return fault.New(fault.Denied, op, "no node would be left to store mail")
	}
	for i := range s.swarms {
		if w := &s.swarms[i]; s.count(w.ID, 0) > 0 && len(Without(w.Members(), lost)) == 0 {
			return fault.New(fault.Denied, op, "no other node has a copy of swarm %s", w.ID)
		}
	}
	return nil
}

// Without returns the nodes that are not in gone.
func Without(nodes, gone []ident.NodeID) []ident.NodeID {
	return slices.DeleteFunc(slices.Clone(nodes), func(id ident.NodeID) bool { return slices.Contains(gone, id) })
}

// Homes counts the nodes of d that could host replicas once the given ones have left.
func Homes(d *directory.Directory, leaving []ident.NodeID) (count int) {
	for i := range d.Nodes {
		c := candidate{node: &d.Nodes[i]}
		if c.acceptsReplicas() && !slices.Contains(leaving, c.node.ID) {
			count++
		}
	}
	return count
}

// NeedsShortPaths reports whether clients would find no path once the given nodes have left, unless the cluster
// permits shorter ones.
func NeedsShortPaths(d *directory.Directory, leaving []ident.NodeID) bool {
	relays := 0
	for i := range d.Nodes {
		n := &d.Nodes[i]
		if n.Roles&directory.RoleRelay != 0 && n.State != directory.Removed && !slices.Contains(leaving, n.ID) {
			relays++
		}
	}
	return !d.Params.Grows() && relays < len(ident.Path{})
}

// dropSurplusReplicas starts removing one replica on the given nodes from each swarm that has more replicas than
// there are nodes to host them. It skips swarms that are changing, so the order may have to be repeated.
func (s *State) dropSurplusReplicas(nodes []ident.NodeID) (changed bool) {
	homes := Homes(s.listing(), nodes)
	for i := range s.swarms {
		w := &s.swarms[i]
		if id, ok := Surplus(w, nodes, homes); ok && !moving(w) {
			w.Replicas, w.Leaving = Without(w.Replicas, []ident.NodeID{id}), id
			w.Config++
			changed = true
		}
	}
	return changed
}

// Surplus returns the first of the leaving nodes that has a replica of w, if there are too few homes to replace it.
func Surplus(w *directory.Swarm, leaving []ident.NodeID, homes int) (_ ident.NodeID, ok bool) {
	for _, id := range leaving {
		if len(w.Replicas) > homes && slices.Contains(w.Replicas, id) {
			return id, true
		}
	}
	return ident.NodeID{}, false
}

// dropLostReplicas deletes the given nodes from all swarms without waiting for their leaders, which they may lack.
func (s *State) dropLostReplicas(lost []ident.NodeID) {
	var kept []directory.Swarm
	for _, w := range s.swarms {
		left := Without(w.Members(), lost)
		if len(left) == 0 { // it has no slots
			s.abandonTransfersOf(w.ID)
			continue
		}
		if len(left) < len(w.Members()) {
			if slices.Contains(lost, w.Joining) || slices.Contains(lost, w.Leaving) {
				w.Leaving = ident.NodeID{}
			}
			if slices.Contains(lost, w.Joining) {
				w.Joining = ident.NodeID{}
			}
			w.Replicas = Without(w.Replicas, lost)
			if len(w.Replicas) == 0 { // a replica that was joining or leaving has the last copy
				w.Replicas, w.Joining, w.Leaving = left, ident.NodeID{}, ident.NodeID{}
			}
			w.Config++
		}
		kept = append(kept, w)
	}
	s.swarms = kept
}

// abandonTransfersOf cancels the transfers from and to a swarm.
func (s *State) abandonTransfersOf(id ident.SwarmID) {
	s.transfers = slices.DeleteFunc(s.transfers, func(t Transfer) bool { return t.From == id || t.To == id })
	if s.moving != nil && s.moving.To == id {
		s.moving, s.votes = nil, nil
	}
}
