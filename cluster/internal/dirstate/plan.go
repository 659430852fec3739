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
	s := new(State)
	for _, n := range d.Nodes {
		switch {
		case n.ID != node || n.State == directory.Removed:
		case order == Drain || order == Remove:
			n.State = directory.Draining
		case order == Undrain:
			n.State = directory.Alive
		}
		s.nodes = append(s.nodes, member{node: n})
	}
	for _, w := range d.Swarms {
		for moving(&w) { // moves already in progress are not part of the result
			s.advance(&w)
		}
		s.swarms = append(s.swarms, w)
		s.replication = max(s.replication, uint8(len(w.Replicas)))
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

// Waiting returns the replicas that must move and have no destination.
func Waiting(d *directory.Directory) []Move {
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
