package dirstate

import (
	"cmp"
	"slices"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/ident"
)

// Moves between healthy nodes compete with users for the lines. A node receives one at a time, and the cluster makes
// one for every nodesPerMove nodes. A small one makes minMoves, so that one that is stuck does not hold up all others.
const (
	nodesPerMove = 10
	minMoves     = 2
)

func (p *placer) improve(swarms []directory.Swarm) (changed bool) {
	budget := max(minMoves, len(p.homes)/nodesPerMove)
	var idle []*directory.Swarm
	for i := range swarms {
		if w := &swarms[i]; moving(w) {
			budget--
		} else if p.size[w.ID] > 0 {
			idle = append(idle, w)
		}
	}
	start := func(w *directory.Swarm, from, to *candidate) {
		if to.coming == 0 {
			p.begin(w, from.node.ID, to)
			budget--
			changed = true
		}
	}
	unsafe := false
	for _, w := range idle {
		if budget <= 0 {
			return changed
		}
		if from, to := p.safer(w); to != nil {
			unsafe = true
			start(w, from, to)
		}
	}
	if unsafe { // these moves change the balance
		return changed
	}
	for _, from := range p.fullestFirst() {
		if budget <= 0 {
			break
		}
		w, to := p.relief(idle, from)
		if to != nil {
			start(w, from, to)
		}
	}
	return changed
}

// relief returns the best move of one of a node's replicas, or nil. It prefers the one that leaves the fuller of the
// two nodes emptiest.
func (p *placer) relief(swarms []*directory.Swarm, from *candidate) (swarm *directory.Swarm, to *candidate) {
	var least fill
	for _, w := range swarms {
		if !slices.Contains(w.Replicas, from.node.ID) || moving(w) {
			continue
		}
		t := p.better(w, from)
		if t == nil {
			continue
		}
		size := p.size[w.ID]
		peak := slices.MaxFunc([]fill{from.fillWith(-size), t.fillWith(size)}, fill.compare)
		if to == nil || peak.compare(least) < 0 {
			swarm, to, least = w, t, peak
		}
	}
	return swarm, to
}

// better returns the best node that serves a goal of placer by taking over the replica on from, or nil.
func (p *placer) better(w *directory.Swarm, from *candidate) (best *candidate) {
	rest, size, risk := p.without(w, from.node.ID), p.size[w.ID], p.risk(p.replicas(w))
	shared := overlap(rest, from)
	overfull := from.fillWith(0).compare(p.overfull) > 0
	worthwhile := from.fillWith(0)
	if !overfull { // a copy costs more than a gain of less than a tenth
		worthwhile = worthwhile.times(10, 11)
	}
	for _, c := range p.sorted {
		after := c.fillWith(size)
		lighter := after.compare(worthwhile) < 0 && (overfull || overlap(rest, c) <= shared)
		apart := shared > 0 && after.compare(p.fair) <= 0 && overlap(rest, c) < shared
		if !lighter && !apart || c.stalls() || p.distrusts(c) || !p.canHost(c, w) || p.risk(append(rest, c)) > risk {
			continue
		}
		if best == nil || cmp.Or(after.compare(best.fillWith(size)), c.coming-best.coming,
			overlap(rest, c)-overlap(rest, best)) < 0 {
			best = c
		}
	}
	return best
}

// maxSwarmsPerNode bounds the splits that relievingSplit asks for.
const maxSwarmsPerNode = 2

// relievingSplit returns a swarm of an overfull node, and emptier nodes for half of its slots; or nil. Where operators
// share zones, only several replicas can move together, and the swarm would be unsafe between those moves.
func (p *placer) relievingSplit(swarms []directory.Swarm) (*directory.Swarm, []*candidate) {
	if len(p.rules) == 0 || p.rules[0].PerOperator == 0 || p.rules[0].PerZone == 0 ||
		len(swarms) >= maxSwarmsPerNode*len(p.homes) {
		return nil, nil
	}
	largestFirst := slices.Clone(swarms)
	slices.SortStableFunc(largestFirst, func(a, b directory.Swarm) int { return cmp.Compare(p.size[b.ID], p.size[a.ID]) })
	for _, from := range p.fullestFirst() {
		at := slices.IndexFunc(largestFirst, func(w directory.Swarm) bool { return w.HasMember(from.node.ID) })
		if at < 0 || from.fillWith(0).compare(p.overfull) <= 0 {
			break
		}
		w := &largestFirst[at]
		half, rest := p.size[w.ID]/2, p.without(w, from.node.ID)
		emptier := slices.DeleteFunc(p.newHosts(w), func(c *candidate) bool {
			return c.fillWith(half).compare(from.fillWith(0).times(4, 5)) > 0
		})
		rest = slices.DeleteFunc(rest, func(c *candidate) bool { return !c.acceptsReplicas() || c.load >= maxPerNode })
		if group := cheapestGroup(p.rules[0], p.replication, rest, emptier, half); group != nil && half > 0 {
			return w, group
		}
	}
	return nil, nil
}

func (p *placer) fullestFirst() []*candidate {
	return slices.SortedStableFunc(slices.Values(p.homes), func(a, b *candidate) int {
		return b.fillWith(0).compare(a.fillWith(0))
	})
}

// reconsiderMoves abandons the copies that would have to move on, after labels have changed or a node has joined. One
// to a disk that is too small would never complete.
func (s *State) reconsiderMoves() {
	if !s.allHave(directory.PlacementProtocol) {
		return
	}
	p := newPlacer(s.layout())
	for i := range s.swarms {
		w := &s.swarms[i]
		to := p.nodes[w.Joining]
		if to == nil {
			continue
		}
		done := *w
		promoteJoining(&done)
		done.Leaving = ident.NodeID{}
		riskier := p.risk(p.replicas(&done)) > p.risk(p.replicas(w))
		if _, safer := p.safer(&done); riskier && safer != nil ||
			to.fillWith(0).compare(p.overfull) > 0 && p.better(&done, to) != nil {
			abandonMove(w)
		}
	}
}
