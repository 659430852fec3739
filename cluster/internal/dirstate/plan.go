package dirstate

import (
	"slices"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/ident"
)

// Move is a replica that moves between nodes. It has no source if the swarm had too few replicas.
type Move struct {
	Swarm    ident.SwarmID
	From, To ident.NodeID
}

// Foresee returns the replicas that an order about a node would move, and those that would wait for a
// destination. Verb 0 stands for no order. Later decisions may change the outcome.
func Foresee(d *directory.Directory, order Verb, node ident.NodeID) (moves, waiting []Move) {
	s := settled(d)
	if n, ok := s.Node(node); ok && n.State != directory.Removed {
		switch order {
		case Drain, Remove:
			n.State = directory.Draining
		case Undrain:
			n.State = directory.Alive
		}
	}
	for s.move() {
		for i := range s.swarms {
			w := &s.swarms[i]
			if !w.Joining.IsZero() {
				moves = append(moves, Move{w.ID, w.Leaving, w.Joining})
			}
			for moving(w) {
				s.advance(w)
			}
		}
	}
	return moves, s.waiting()
}

// settled returns the nodes and swarms of d as they are once the moves of replicas in progress have completed.
func settled(d *directory.Directory) *State {
	s := &State{slots: d.Slots, annex: d.Annex}
	for _, n := range d.Nodes {
		s.nodes = append(s.nodes, member{node: n})
	}
	for _, w := range d.Swarms {
		for moving(&w) {
			s.advance(&w)
		}
		s.swarms = append(s.swarms, w)
		s.replication = max(s.replication, uint8(len(w.Replicas)))
	}
	return s
}

// Waiting returns the replicas that must move and have no destination.
func Waiting(d *directory.Directory) []Move {
	if len(settled(d).waiting()) == 0 { // spare the planning of a long rebalancing
		return nil
	}
	_, waiting := Foresee(d, 0, ident.NodeID{})
	return waiting
}

func (s *State) waiting() (out []Move) {
	l := s.layout()
	for i := range s.swarms {
		w := &s.swarms[i]
		for _, id := range w.Replicas {
			if !l.nodes[id].acceptsReplicas() {
				out = append(out, Move{Swarm: w.ID, From: id})
			}
		}
	}
	slices.SortStableFunc(out, func(a, b Move) int { return compareIDs(a.From, b.From) })
	return out
}
