package dirstate

import (
	"bytes"
	"slices"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/ident"
)

// countPolicy is the policy of releases before directory.PlacementProtocol. It counts replicas, and believes the nodes'
// own labels. Its results must not change: it is a rule of replay.
type countPolicy struct{ *layout }

func newCountPolicy(l *layout, swarms int) countPolicy {
	homes := l.homes()
	total := 0
	for _, c := range homes {
		total += weight(c.node)
	}
	for _, c := range homes {
		c.limit = limit(swarms*l.replication, weight(c.node), total)
	}
	return countPolicy{l}
}

func (l countPolicy) populate(w *directory.Swarm) bool { return addReplicas(l, l.layout, w) }

func (l countPolicy) improve(swarms []directory.Swarm) (changed bool) {
	for i := range swarms {
		w := &swarms[i]
		if moving(w) {
			continue
		}
		if from, to := l.better(w); to != nil {
			l.begin(w, from.node.ID, to)
			changed = true
		}
	}
	return changed
}

// limit returns how many of all replicas a node may have: five quarters of its share, rounded up.
func limit(replicas, weight, total int) int { return (5*replicas*weight + 4*total - 1) / (4 * total) }

// place returns the replicas of the swarms 1 to count. Each swarm gets the nodes with the best weighted
// rendezvous rank, in distinct zones and hosts if possible, with no node above 5/4 of its share. It uses only
// integer arithmetic, because all directory members must get the same result.
func place(count, replication int, nodes []directory.Node) [][]ident.NodeID {
	var all []*candidate
	total := 0
	for i := range nodes {
		if c := (&candidate{node: &nodes[i]}); c.acceptsReplicas() {
			all = append(all, c)
			total += weight(c.node)
		}
	}
	replication = min(replication, len(all))
	for _, c := range all {
		c.limit = limit(count*replication, weight(c.node), total)
	}
	out := make([][]ident.NodeID, 0, count)
	for i := range count {
		out = append(out, choose(ident.SwarmID(i+1), replication, all))
	}
	return out
}

// choose picks the replicas of one swarm. If necessary it relaxes the host, zone and share rules, in that order.
func choose(swarm ident.SwarmID, replication int, all []*candidate) []ident.NodeID {
	ranked := slices.Clone(all)
	slices.SortFunc(ranked, func(a, b *candidate) int { return compareRank(swarm, a.node, b.node) })
	var chosen []*candidate
	for rule := 0; rule <= 3 && len(chosen) < replication; rule++ {
		for _, c := range ranked {
			if len(chosen) == replication {
				break
			}
			if slices.Contains(chosen, c) || rule < 3 && c.load >= c.limit {
				continue
			}
			clash := slices.ContainsFunc(chosen, func(o *candidate) bool {
				zoneClash := rule < 2 && c.node.Zone != "" && c.node.Zone == o.node.Zone
				hostClash := rule < 1 && sameHost(c.node, o.node)
				return zoneClash || hostClash
			})
			if !clash {
				chosen = append(chosen, c)
			}
		}
	}
	ids := make([]ident.NodeID, 0, replication)
	for _, c := range chosen {
		c.load++
		ids = append(ids, c.node.ID)
	}
	slices.SortFunc(ids, func(a, b ident.NodeID) int { return bytes.Compare(a[:], b[:]) })
	return ids
}

// sameHost reports whether two nodes' peer addresses have the same host.
func sameHost(a, b *directory.Node) bool {
	h := host(a.PeerAddr)
	return !isLoopback(h) && h == host(b.PeerAddr)
}

func (l countPolicy) destination(w *directory.Swarm, from ident.NodeID) (best *candidate) {
	rest := l.without(w, from)
	for _, c := range l.sorted {
		if l.canHost(c, w) && c.coming < maxComing && (best == nil || l.compare(w.ID, rest, c, best) < 0) {
			best = c
		}
	}
	return best
}

// compare orders two destinations for a replica, better first. It prefers, in order, a node that is reachable,
// is below its limit, shares fewer zones and hosts with rest, has fewer replicas, and ranks higher.
func (l countPolicy) compare(swarm ident.SwarmID, rest []*candidate, a, b *candidate) int {
	full := func(c *candidate) int { return int(flag(c.load >= c.limit)) }
	for _, d := range []int{
		int(flag(a.down)) - int(flag(b.down)), full(a) - full(b),
		sharedDomains(rest, a) - sharedDomains(rest, b),
		a.load*weight(b.node) - b.load*weight(a.node),
	} {
		if d != 0 {
			return d
		}
	}
	return compareRank(swarm, a.node, b.node)
}

// sharedDomains scores the failure domains that c shares with a swarm's other replicas. A zone counts more
// than a host.
func sharedDomains(rest []*candidate, c *candidate) (n int) {
	for _, o := range rest {
		if o.node.Zone != "" && o.node.Zone == c.node.Zone {
			n += 2
		}
		if c.host != 0 && c.host == o.host {
			n++
		}
	}
	return n
}

// better returns a move that spreads the replicas over more zones or hosts, or improves the load balance by
// more than a tenth. to is nil if there is none. Every move is an improvement, so rebalancing terminates.
func (l countPolicy) better(w *directory.Swarm) (from, to *candidate) {
	for _, id := range w.Replicas {
		f, rest := l.nodes[id], l.without(w, id)
		for _, t := range l.sorted {
			if !l.canHost(t, w) || t.coming > 0 || t.down {
				continue
			}
			before, after := sharedDomains(rest, f), sharedDomains(rest, t)
			apart := after < before && t.load < t.limit
			lighter := after <= before && 10*f.load*weight(t.node) > 11*(t.load+1)*weight(f.node)
			if !apart && !lighter {
				continue
			}
			if to == nil || l.compare(w.ID, rest, t, to) < 0 || t == to && f.load > from.load {
				from, to = f, t
			}
		}
	}
	return from, to
}
