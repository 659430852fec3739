// Package spread chooses the members of a group so that no operator and no zone has too many of them.
//
// The two limits can cross, as when several operators rent machines in the same zones, and a greedy choice then misses
// solutions. Choose solves the problem exactly, as a minimum-cost flow from operators through nodes to zones. It is
// deterministic and uses only integers, because its result is part of the replicated directory.
package spread

import (
	"math"
	"slices"
)

// Domain identifies an operator or a zone. The zero Domain is unknown, and no limit applies to it.
type Domain int

// Domains numbers the names of operators or zones.
type Domains map[string]Domain

// Of returns the Domain with the given name, or zero if that is empty.
func (d Domains) Of(name string) Domain {
	if d[name] == 0 && name != "" {
		d[name] = Domain(len(d) + 1)
	}
	return d[name]
}

// Node is a possible member.
type Node struct {
	Operator, Zone Domain
	Cost           int
}

// Rule limits the members of one operator and of one zone. Zero is no limit.
type Rule struct{ PerOperator, PerZone int }

// Rules returns the rules that apply a limit, strictest first. Operators come before zones, because a majority at one
// operator can do lasting harm.
func Rules(limit int) []Rule {
	if limit == 0 {
		return nil
	}
	return []Rule{{limit, limit}, {PerOperator: limit}, {PerZone: limit}}
}

// Knows reports whether n has the domains that r limits.
func (r Rule) Knows(n Node) bool {
	return (r.PerOperator == 0 || n.Operator != 0) && (r.PerZone == 0 || n.Zone != 0)
}

// Feasible reports whether a group of a size obeys r, and has only nodes that r knows.
func (r Rule) Feasible(size int, nodes []Node) bool {
	return r.Choose(size, slices.DeleteFunc(slices.Clone(nodes), func(n Node) bool { return !r.Knows(n) })) != nil
}

// Allows reports whether a group obeys r.
func (r Rule) Allows(group []Node) bool {
	for i, a := range group {
		operator, zone := 0, 0
		for _, b := range group[i:] {
			if a.Operator != 0 && a.Operator == b.Operator {
				operator++
			}
			if a.Zone != 0 && a.Zone == b.Zone {
				zone++
			}
		}
		if r.PerOperator > 0 && operator > r.PerOperator || r.PerZone > 0 && zone > r.PerZone {
			return false
		}
	}
	return true
}

// Choose returns the ascending indexes of the cheapest group of a size that obeys r, or nil if there is none.
func (r Rule) Choose(size int, nodes []Node) (chosen []int) {
	var last Domain
	for _, n := range nodes {
		last = max(last, n.Operator, n.Zone)
	}
	operator := func(d Domain) int { return 2 + 2*int(d) }
	zone := func(d Domain) int { return 3 + 2*int(d) }
	capacity := func(d Domain, limit int) int {
		if d == 0 || limit == 0 {
			return size
		}
		return limit
	}
	g := network{vertices: zone(last) + 1}
	for _, n := range nodes {
		g.connect(operator(n.Operator), zone(n.Zone), 1, n.Cost)
	}
	for d := range last + 1 {
		g.connect(source, operator(d), capacity(d, r.PerOperator), 0)
		g.connect(zone(d), sink, capacity(d, r.PerZone), 0)
	}
	for range size {
		if !g.augment() {
			return nil
		}
	}
	for i := range nodes {
		if g.edges[2*i].free == 0 {
			chosen = append(chosen, i)
		}
	}
	return chosen
}

const source, sink = 0, 1

// network is a residual graph. Edge i^1 is the reverse of edge i.
type network struct {
	vertices int
	edges    []edge
}

type edge struct{ from, to, free, cost int }

func (g *network) connect(from, to, capacity, cost int) {
	g.edges = append(g.edges, edge{from, to, capacity, cost}, edge{to, from, 0, -cost})
}

// augment sends one unit along the cheapest path, by Bellman and Ford, and reports whether there is one.
func (g *network) augment() bool {
	const unreached = math.MaxInt
	cost := slices.Repeat([]int{unreached}, g.vertices)
	via := make([]int, g.vertices)
	cost[source] = 0
	for improved := true; improved; {
		improved = false
		for i, e := range g.edges {
			if e.free > 0 && cost[e.from] != unreached && cost[e.from]+e.cost < cost[e.to] {
				cost[e.to], via[e.to] = cost[e.from]+e.cost, i
				improved = true
			}
		}
	}
	if cost[sink] == unreached {
		return false
	}
	for v := sink; v != source; v = g.edges[via[v]].from {
		g.edges[via[v]].free--
		g.edges[via[v]^1].free++
	}
	return true
}
