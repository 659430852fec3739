package dirstate

import (
	"cmp"
	"slices"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/spread"
)

// A policy chooses the nodes for replicas.
type policy interface {
	// destination returns the best node for the replica on from, or for a further one if from is zero. It returns nil
	// if there is none.
	destination(w *directory.Swarm, from ident.NodeID) *candidate
	// populate gives a new swarm its replicas, and reports whether there were enough nodes.
	populate(w *directory.Swarm) bool
	// improve starts moves between healthy nodes, and reports whether it has started any.
	improve(swarms []directory.Swarm) bool
}

// policy returns the policy that all members of the directory's group implement.
func (s *State) policy(l *layout) policy {
	if !s.allHave(directory.PlacementProtocol) {
		return newCountPolicy(l, len(s.swarms))
	}
	return newPlacer(l)
}

// placer is the policy of directory.PlacementProtocol. Its goals, in order:
//
//  1. Safety: no confirmed operator or zone has a majority of a swarm.
//  2. No node is overfull.
//  3. Few replicas of a swarm share a host or a label, confirmed or not. No node gets more than its share for this, so
//     inventing a label gains nothing.
//  4. The fullest nodes have as few slots for their weight as possible.
//
// Each move serves one goal and harms no earlier one, so moving ends.
type placer struct {
	*layout
	homes    []*candidate
	rules    []spread.Rule // that the confirmed nodes can obey, strictest first
	fair     fill          // a share, and half a replica
	overfull fill          // five quarters of a share, and a replica
}

// fill is a number of slots per weight. It is a fraction, because all directory members must get the same result.
type fill struct{ slots, weight int64 }

func (a fill) compare(b fill) int { return cmp.Compare(a.slots*b.weight, b.slots*a.weight) }

func (a fill) plus(b fill) fill {
	return fill{a.slots*b.weight + b.slots*a.weight, a.weight * b.weight}
}

func (a fill) times(numerator, denominator int64) fill {
	return fill{a.slots * numerator, a.weight * denominator}
}

// fillWith returns the node's fill with further slots.
func (c *candidate) fillWith(slots int64) fill { return fill{c.slots + slots, c.weight} }

func newPlacer(l *layout) *placer {
	p := &placer{layout: l, homes: l.homes()}
	confirmed := confirmedOf(p.homes)
	rules := spread.Rules((l.replication - 1) / 2)
	if l.replication%2 == 0 { // half of a swarm is no majority, but its loss stops the swarm
		rules = append(rules, spread.Rules(l.replication/2)...)
	}
	p.rules = slices.DeleteFunc(rules, func(r spread.Rule) bool { return !r.Feasible(l.replication, confirmed) })

	// Both levels are the same for all nodes, or replicas could move in a circle. They are therefore the lowest that any
	// node would have.
	var replica fill
	for _, size := range l.size {
		replica.slots = max(replica.slots, size)
	}
	for _, c := range p.homes {
		replica.weight = max(replica.weight, c.weight)
	}
	share := p.lowestShare()
	p.fair = share.plus(replica.times(1, 2))
	p.overfull = share.times(5, 4).plus(replica)
	return p
}

// lowestShare returns the mean fill of all nodes, or that of an operator or zone if its rule leaves it less.
func (p *placer) lowestShare() fill {
	lowest := fill{slots: int64(p.replication) * ident.SlotCount}
	operators, zones := make(map[spread.Domain]int64), make(map[spread.Domain]int64)
	for _, c := range p.homes {
		lowest.weight += c.weight
		operators[c.confirmed.Operator] += c.weight
		zones[c.confirmed.Zone] += c.weight
	}
	limit := func(replicas int, weight int64) {
		if f := (fill{int64(replicas) * ident.SlotCount, weight}); replicas > 0 && f.compare(lowest) < 0 {
			lowest = f
		}
	}
	for _, c := range p.homes {
		if len(p.rules) > 0 && !p.distrusts(c) {
			limit(p.rules[0].PerOperator, operators[c.confirmed.Operator])
			limit(p.rules[0].PerZone, zones[c.confirmed.Zone])
		}
	}
	return lowest
}

// risk returns the index of the strictest rule that a group obeys, or the number of rules.
func (p *placer) risk(group []*candidate) int {
	nodes := confirmedOf(group)
	for i, r := range p.rules {
		if r.Allows(nodes) {
			return i
		}
	}
	return len(p.rules)
}

// distrusts reports whether a node should get no further replicas. Where a rule applies, one without a confirmed name
// could complete the majority of any operator or zone.
func (p *placer) distrusts(c *candidate) bool {
	return len(p.rules) > 0 && !p.rules[0].Knows(c.confirmed)
}

// overlap scores the labels and hosts that c shares with other replicas.
func overlap(rest []*candidate, c *candidate) (score int) {
	for _, o := range rest {
		if c.operator != 0 && c.operator == o.operator {
			score += 4
		}
		if c.zone != 0 && c.zone == o.zone {
			score += 2
		}
		if c.host != 0 && c.host == o.host {
			score++
		}
	}
	return score
}

func (p *placer) destination(w *directory.Swarm, from ident.NodeID) (best *candidate) {
	// Other replicas that have to move do not count: their nodes' domains will be free.
	rest := slices.DeleteFunc(p.without(w, from), func(c *candidate) bool { return !c.acceptsReplicas() })
	size := p.size[w.ID]
	var least []int
	for _, c := range p.sorted {
		if !p.canHost(c, w) {
			continue
		}
		penalties := []int{int(flag(c.stalls())), p.risk(append(rest, c)), int(flag(p.distrusts(c)))}
		if c.fillWith(size).compare(p.fair) <= 0 {
			penalties = append(penalties, 0, overlap(rest, c))
		} else {
			penalties = append(penalties, 1)
		}
		if best == nil || cmp.Or(slices.Compare(penalties, least), c.fillWith(size).compare(best.fillWith(size)),
			overlap(rest, c)-overlap(rest, best)) < 0 {
			best, least = c, penalties
		}
	}
	return best
}

func (p *placer) populate(w *directory.Swarm) bool {
	if !addReplicas(p, p.layout, w) {
		return false
	}
	for from, to := p.safer(w); to != nil; from, to = p.safer(w) {
		w.Replicas[slices.Index(w.Replicas, from.node.ID)] = to.node.ID
		p.assign(w.ID, from, to)
	}
	slices.SortFunc(w.Replicas, compareIDs)
	return true
}

// addReplicas fills a new swarm with one destination after another.
func addReplicas(p policy, l *layout, w *directory.Swarm) bool {
	for len(w.Replicas) < l.replication {
		home := p.destination(w, ident.NodeID{})
		if home == nil {
			return false
		}
		l.assign(w.ID, nil, home)
		w.Replicas = append(w.Replicas, home.node.ID)
	}
	slices.SortFunc(w.Replicas, compareIDs)
	return true
}

// safer returns the next move on the shortest way to replicas that obey a stricter rule, or nil.
func (p *placer) safer(w *directory.Swarm) (from, to *candidate) {
	now := p.replicas(w)
	var target []*candidate
	for _, stricter := range p.rules[:p.risk(now)] {
		target = cheapestGroup(stricter, len(now), now, p.newHosts(w), p.size[w.ID])
		if target != nil {
			break
		}
	}
	var least []int
	for _, f := range now {
		rest := p.without(w, f.node.ID)
		for _, t := range target {
			if slices.Contains(target, f) || slices.Contains(now, t) {
				continue
			}
			// The order of several moves matters: none should give up a rule that holds.
			harm := []int{p.risk(append(rest, t)), overlap(rest, t) - overlap(rest, f)}
			if to == nil || slices.Compare(harm, least) < 0 {
				from, to, least = f, t, harm
			}
		}
	}
	return from, to
}

// newHosts returns the confirmed nodes that can take a replica of w now.
func (p *placer) newHosts(w *directory.Swarm) []*candidate {
	return slices.DeleteFunc(slices.Clone(p.homes), func(c *candidate) bool {
		return !p.canHost(c, w) || c.stalls() || p.distrusts(c)
	})
}

// cheapestGroup returns a group that obeys a rule, or nil. It has as many of the nodes that hold the slots as possible,
// and then the emptiest.
func cheapestGroup(r spread.Rule, size int, holders, others []*candidate, slots int64) (group []*candidate) {
	resulting := func(c *candidate) fill {
		if slices.Contains(holders, c) {
			return c.fillWith(0)
		}
		return c.fillWith(slots)
	}
	all := slices.Concat(holders, others)
	slices.SortStableFunc(all, func(a, b *candidate) int { return resulting(a).compare(resulting(b)) })
	nodes := make([]spread.Node, len(all))
	for i, c := range all {
		nodes[i] = c.confirmed
		nodes[i].Cost = i
		if !slices.Contains(holders, c) {
			nodes[i].Cost += size * len(all)
		}
	}
	for _, i := range r.Choose(size, nodes) {
		group = append(group, all[i])
	}
	return group
}
