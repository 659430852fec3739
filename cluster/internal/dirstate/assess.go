package dirstate

import (
	"maps"
	"slices"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/spread"
)

// The kinds of Domain.
const (
	NodeDomain     = "node"
	ZoneDomain     = "zone"
	OperatorDomain = "operator"
)

// Domain is a set of nodes that can fail together.
type Domain struct {
	Kind  string
	Name  string // of a zone or an operator
	Nodes []ident.NodeID
}

// WeakPoint is a domain that the cluster cannot lose.
type WeakPoint struct {
	Domain
	Slots     int  // whose swarms would lose their majority
	OnlyCopy  int  // slots that have no replica elsewhere
	Directory bool // too few signers would be left
	Clients   bool // too few relays would be left for a path
}

// domains returns the operators, the zones and the nodes of d. It believes unconfirmed labels, because a warning is harmless.
func domains(d *directory.Directory) (out []Domain) {
	listed := slices.DeleteFunc(slices.Clone(d.Nodes), func(n directory.Node) bool { return n.State == directory.Removed })
	for _, kind := range []string{OperatorDomain, ZoneDomain} {
		named := make(map[string]Domain)
		for _, n := range listed {
			name := n.Zone
			if kind == OperatorDomain {
				name = n.Operator
			}
			if key := directory.FoldLabel(name); key != "" {
				named[key] = Domain{kind, name, append(named[key].Nodes, n.ID)}
			}
		}
		for _, key := range slices.Sorted(maps.Keys(named)) {
			out = append(out, named[key])
		}
	}
	for _, n := range listed {
		out = append(out, Domain{Kind: NodeDomain, Nodes: []ident.NodeID{n.ID}})
	}
	return out
}

// WeakPoints returns the domains whose loss would stop a part of the cluster that works without the nodes that are down.
func WeakPoints(d *directory.Directory, signers *directory.SignerSet, down []ident.NodeID) (out []WeakPoint) {
	sizes := (&State{slots: d.Slots}).plannedSizes()
	var relays []ident.NodeID
	for _, n := range d.Nodes {
		if n.Roles&directory.RoleRelay != 0 && n.State != directory.Removed {
			relays = append(relays, n.ID)
		}
	}
	for _, domain := range domains(d) {
		stops := func(group []ident.NodeID, needed int) bool {
			up := Without(group, down)
			return len(up) >= needed && len(Without(up, domain.Nodes)) < needed
		}
		p := WeakPoint{Domain: domain, Directory: stops(signers.Nodes(), int(signers.T)),
			Clients: stops(relays, d.ShortestPath())}
		for _, w := range d.Swarms {
			if stops(w.Replicas, len(w.Replicas)/2+1) {
				p.Slots += int(sizes[w.ID])
			}
			if len(Without(w.Replicas, domain.Nodes)) == 0 {
				p.OnlyCopy += int(sizes[w.ID])
			}
		}
		if p.Slots > 0 || p.Directory || p.Clients {
			out = append(out, p)
		}
	}
	return out
}

// Assessment answers questions about the placement in a directory, once its moves of replicas have completed.
type Assessment struct {
	d      *directory.Directory
	swarms []directory.Swarm
	placer *placer
}

// Assess returns the assessment of d.
func Assess(d *directory.Directory) *Assessment {
	s := settled(d)
	return &Assessment{d, s.swarms, newPlacer(s.layout())}
}

// ifConfirmed returns the assessment after all nodes' present labels were confirmed, except for the given weights.
func (a *Assessment) ifConfirmed(weights map[ident.NodeID]uint16) *Assessment {
	d := *a.d
	d.Nodes = slices.Clone(d.Nodes)
	d.Annex.Confirmed = make(map[ident.NodeID]directory.Declaration)
	for i := range d.Nodes {
		n := &d.Nodes[i]
		d.Annex.Confirmed[n.ID] = directory.Declaration{}
		if w, ok := weights[n.ID]; ok {
			n.Weight = w
		}
	}
	return Assess(&d)
}

// Spreads reports whether placement limits the replicas of operators or zones.
func (a *Assessment) Spreads() bool { return len(a.placer.rules) > 0 }

// limit returns the number of a swarm's replicas that placement allows a domain of a kind, or 0 for any.
func (a *Assessment) limit(kind string) int {
	var rule spread.Rule
	if a.Spreads() {
		rule = a.placer.rules[0]
	}
	switch kind {
	case OperatorDomain:
		return rule.PerOperator
	case ZoneDomain:
		return rule.PerZone
	}
	return 0
}

// Distrusts reports whether a node gets no replicas until its operator or zone is confirmed.
func (a *Assessment) Distrusts(id ident.NodeID) bool {
	c := a.placer.nodes[id]
	return c.acceptsReplicas() && a.placer.distrusts(c)
}

// Slots returns the number of slots in a node's replicas.
func (a *Assessment) Slots(id ident.NodeID) int { return int(a.placer.nodes[id].slots) }

// Avoidable returns the zones and operators that the cluster cannot lose, but could once all nodes' labels were confirmed
// and replicas and signers had moved.
func (a *Assessment) Avoidable(signers *directory.SignerSet) (out []WeakPoint) {
	best := a.ifConfirmed(nil)
	for _, p := range WeakPoints(a.d, signers, nil) {
		if limit := best.limit(p.Kind); limit == 0 || 2*limit >= best.placer.replication {
			continue
		}
		p.Clients = false // placement cannot add relays
		p.Directory = p.Directory && best.canSignWithout(p.Domain, signers)
		if p.Slots > 0 || p.Directory {
			out = append(out, p)
		}
	}
	return out
}

// canSignWithout reports whether the signers that would follow the present ones do not depend on a domain.
func (a *Assessment) canSignWithout(domain Domain, now *directory.SignerSet) bool {
	s := settled(a.d)
	s.params = a.d.Params
	s.signers.file = &directory.ClusterFile{Signers: now.Signers}
	next := directory.SignerSet{Signers: s.spreadSigners()}
	return len(next.Signers) > 0 && len(Without(next.Nodes(), domain.Nodes)) >= directory.Threshold(len(next.Signers))
}

// Overweight reports whether the given weights would cut a node's share by more than a fifth, and move a replica off it.
func (a *Assessment) Overweight(id ident.NodeID, weights map[ident.NodeID]uint16) bool {
	share := func(p *placer) float64 {
		var total int64
		for _, c := range p.homes {
			total += c.weight
		}
		return float64(p.nodes[id].weight) / float64(total)
	}
	p := a.ifConfirmed(weights).placer
	return share(p) < 0.8*share(a.placer) && slices.ContainsFunc(a.swarms, func(w directory.Swarm) bool {
		return slices.Contains(w.Replicas, id) && p.better(&w, p.nodes[id]) != nil
	})
}

// Indispensable returns the zone or operator of a node if the others are too few for the replicas of a swarm, so that
// it holds a copy of all data.
func (a *Assessment) Indispensable(id ident.NodeID) (Domain, bool) {
	for _, domain := range domains(a.d) {
		if a.limit(domain.Kind) == 0 || !slices.Contains(domain.Nodes, id) {
			continue
		}
		var others []spread.Node
		for _, c := range a.placer.homes {
			if !slices.Contains(domain.Nodes, c.node.ID) {
				others = append(others, c.confirmed)
			}
		}
		if !a.placer.rules[0].Feasible(a.placer.replication, others) {
			return domain, true
		}
	}
	return Domain{}, false
}
