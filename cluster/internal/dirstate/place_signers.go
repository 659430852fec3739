package dirstate

import (
	"slices"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/spread"
)

// WantedSigners returns the nodes that should sign the directory, if they differ from the current signers. The result
// is deterministic, so no member has to propose it. An admin key's order takes precedence.
func (s *State) WantedSigners() (wanted []directory.HexKey) {
	if ordered := s.orderedSigners(); ordered != nil {
		return ordered
	}
	if s.Open() && s.hasConfirmations() { // the founders' labels are not all known yet
		return nil
	}
	wanted = s.spreadSigners()
	if wanted == nil {
		wanted = s.liveSigners()
	}
	if len(wanted) == 0 || slices.Equal(wanted, s.Signers().Signers) {
		return nil
	}
	return wanted
}

// liveSigners returns the signers of a cluster with too few operators and zones for spreadSigners. A dead, drained or
// removed signer is replaced by the highest-ranked other node. If there is none it stays, unless it is being removed;
// the next node to join then makes the number odd again. A cluster that grows drops a second signer instead.
func (s *State) liveSigners() []directory.HexKey {
	now := s.Signers()
	wanted := slices.Clone(now.Signers)
	for i, id := range now.Nodes() {
		at, listed := s.find(id)
		if !listed || s.nodes[at].node.State == directory.Alive { // a founder may not have registered yet
			continue
		}
		if next := s.replacementSigner(wanted); next != nil {
			wanted[i] = next.Key
		} else if s.nodes[at].wanted == Remove {
			wanted[i] = directory.HexKey{}
		}
	}
	wanted = slices.DeleteFunc(wanted, func(k directory.HexKey) bool { return k == directory.HexKey{} })
	if next := s.replacementSigner(wanted); len(wanted) > 0 && len(wanted)%2 == 0 && next != nil {
		wanted = append(wanted, next.Key)
	}
	if len(wanted) < len(now.Signers) && s.params.Grows() && s.allHave(directory.ShrinkProtocol) {
		wanted = s.oddSigners(wanted)
	}
	return s.grownSigners(wanted)
}

// oddSigners drops one of an even number of signers: one that is down, or else the last.
func (s *State) oddSigners(signers []directory.HexKey) []directory.HexKey {
	if len(signers) == 0 || len(signers)%2 == 1 {
		return signers
	}
	drop := len(signers) - 1
	for i, key := range signers {
		if _, down := s.missing(ident.NodeIDOf(key[:])); down {
			drop = i
		}
	}
	return slices.Delete(signers, drop, drop+1)
}

// The size that a cluster which began with one node grows to.
const (
	grownReplicas = 3
	grownSigners  = 5
)

// grownSigners adds two signers if the cluster grows and has them. A node qualifies once it has become a
// replica, which proves that it and the others reach each other: new signers that do not would stop the
// directory.
func (s *State) grownSigners(signers []directory.HexKey) []directory.HexKey {
	if !s.params.Grows() || len(signers) == 0 || len(signers)+2 > grownSigners {
		return signers
	}
	more := slices.Clone(signers)
	for i := range s.nodes {
		n := &s.nodes[i].node
		if _, down := s.missing(n.ID); s.isReplica(n.ID) && !down && n.State == directory.Alive &&
			!slices.Contains(more, n.Key) {
			more = append(more, n.Key)
		}
	}
	if len(more) < len(signers)+2 {
		return signers
	}
	return more[:len(signers)+2]
}

// replacementSigner returns the highest-ranked live node that is not a signer, or nil.
func (s *State) replacementSigner(signers []directory.HexKey) (best *directory.Node) {
	ignoreWeights := s.allHave(directory.PlacementProtocol) // signing takes no space, and a weight may be invented
	for _, m := range s.nodes {
		n := &m.node
		if ignoreWeights {
			n.Weight = directory.DefaultWeight
		}
		if n.State == directory.Alive && !slices.Contains(signers, n.Key) &&
			(best == nil || compareRank(ident.DirectoryGroup, n, best) < 0) {
			best = n
		}
	}
	return best
}

// spreadSigners returns signers that can do without any one confirmed operator or zone, or nil if there are none. A
// signer that is dead or drained stays if the live nodes have no such set: a majority of the signers can replace the
// admin keys, so no operator may gain one by attacking another.
func (s *State) spreadSigners() []directory.HexKey {
	var live, absent []*candidate
	for i, c := range s.layout().sorted {
		signs := s.signs(c.node.Key)
		proven := !s.params.Grows() || s.isReplica(c.node.ID) // as in grownSigners
		switch {
		case c.node.State == directory.Alive && (signs || proven && !c.down):
			live = append(live, c)
		case signs && (s.nodes[i].wanted != Remove || s.awaitsSuccessor(c.node)):
			absent = append(absent, c)
		}
	}
	size, all := len(s.Signers().Signers), slices.Concat(live, absent)
	liveRule, ok := spread.SignerRule(confirmedOf(live))
	rule, possible := spread.SignerRule(confirmedOf(all))
	if !possible {
		return nil
	}
	if ok && liveRule.PerOperator == rule.PerOperator {
		most := max(size, len(s.signers.file.Founders().Signers))
		if s.params.Grows() {
			most = max(most, grownSigners)
		}
		if wanted := s.chooseSigners(liveRule, most, live); wanted != nil {
			return wanted
		}
	}
	return s.chooseSigners(rule, size, all)
}

// chooseSigners returns the largest set that obeys a rule, with the fewest changes; or nil. It returns the current
// signers if too few of that set are up.
func (s *State) chooseSigners(rule spread.Rule, most int, candidates []*candidate) (wanted []directory.HexKey) {
	candidates = slices.DeleteFunc(candidates, func(c *candidate) bool { return !rule.Knows(c.confirmed) })
	const added, absent = 1, 2
	nodes := confirmedOf(candidates)
	for i, c := range candidates {
		if !s.signs(c.node.Key) {
			nodes[i].Cost = added
		} else if c.node.State != directory.Alive {
			nodes[i].Cost = absent
		}
	}
	up, changes := 0, false
	for _, i := range rule.Signers(most, nodes) {
		c := candidates[i]
		wanted = append(wanted, c.node.Key)
		up += int(flag(!c.down))
		changes = changes || !s.signs(c.node.Key)
	}
	now := s.Signers().Signers
	if wanted != nil && (up < directory.Threshold(len(wanted)) || !changes && len(wanted) == len(now)) {
		return now
	}
	return wanted
}

// awaitsSuccessor reports whether another node of the same operator has a ticket, or is getting its first replica.
func (s *State) awaitsSuccessor(n *directory.Node) bool {
	same := func(operator string) bool {
		return operator != "" && directory.FoldLabel(operator) == directory.FoldLabel(n.Operator)
	}
	return slices.ContainsFunc(s.Tickets(s.clock), func(t Ticket) bool { return same(t.Labels.Operator) }) ||
		slices.ContainsFunc(s.nodes, func(m member) bool {
			_, confirmed := s.annex.Confirmed[m.node.ID]
			return confirmed && same(m.node.Operator) && m.node.State == directory.Alive && !s.isReplica(m.node.ID) &&
				slices.ContainsFunc(s.swarms, func(w directory.Swarm) bool { return moving(&w) })
		})
}

// isReplica reports whether a node has a complete replica of any swarm.
func (s *State) isReplica(id ident.NodeID) bool {
	return slices.ContainsFunc(s.swarms, func(w directory.Swarm) bool { return slices.Contains(w.Replicas, id) })
}
