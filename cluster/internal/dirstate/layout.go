package dirstate

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/spread"
)

// layout is the placement of replicas once the current moves of replicas and slots have completed.
type layout struct {
	replication int
	nodes       map[ident.NodeID]*candidate
	sorted      []*candidate            // by ID, so that all directory members iterate in the same order
	size        map[ident.SwarmID]int64 // in slots
}

// candidate is a node together with its load during placement.
type candidate struct {
	node   *directory.Node
	load   int   // replicas assigned
	slots  int64 // in those replicas
	coming int   // replicas that are joining it
	down   bool  // the signers cannot reach it
	full   bool  // a replica did not fit on its disk

	confirmed spread.Node // zero if no admin has confirmed its labels
	weight    int64       // at most the default in that case
	// Its labels, confirmed or not, and its host. They are zero if it has none.
	operator, zone, host spread.Domain

	limit int // of countPolicy: replicas that keep it within a quarter of its fair share
}

func (s *State) layout() *layout {
	l := &layout{nodes: make(map[ident.NodeID]*candidate), size: s.plannedSizes()}
	names, hosts := make(spread.Domains), make(spread.Domains)
	for i := range s.nodes {
		c := s.candidate(&s.nodes[i].node, names, hosts)
		l.nodes[c.node.ID] = c
		l.sorted = append(l.sorted, c)
	}
	l.replication = min(int(s.replication), len(l.homes()))
	for i := range s.swarms {
		w := &s.swarms[i]
		for _, id := range w.Wanted() {
			if id != w.Leaving {
				l.assign(w.ID, nil, l.nodes[id])
			}
		}
		if c := l.nodes[w.Joining]; c != nil {
			c.coming++
		}
	}
	return l
}

func (s *State) candidate(n *directory.Node, names, hosts spread.Domains) *candidate {
	c := &candidate{node: n, weight: int64(min(weight(n), directory.DefaultWeight))}
	_, c.down = s.missing(n.ID)
	c.full = s.isFull(n.ID)
	c.operator, c.zone = names.Of(directory.FoldLabel(n.Operator)), names.Of(directory.FoldLabel(n.Zone))
	if _, ok := s.annex.Confirmed[n.ID]; ok {
		c.confirmed, c.weight = spread.Node{Operator: c.operator, Zone: c.zone}, int64(weight(n))
	}
	if h := host(n.PeerAddr); !isLoopback(h) {
		c.host = hosts.Of(h)
	}
	return c
}

// plannedSizes returns the number of slots that each swarm has after the pending transfers.
func (s *State) plannedSizes() map[ident.SwarmID]int64 {
	sizes := make(map[ident.SwarmID]int64)
	var owner [ident.SlotCount]ident.SwarmID
	for _, r := range s.slots {
		sizes[r.Swarm] += int64(r.Last-r.First) + 1
		for slot := r.First; slot <= r.Last; slot++ {
			owner[slot] = r.Swarm
		}
	}
	for _, t := range s.transfers {
		for slot := t.First; slot <= t.Last; slot++ {
			if t.From == 0 || t.From == owner[slot] {
				sizes[owner[slot]]--
				sizes[t.To]++
				owner[slot] = t.To
			}
		}
	}
	return sizes
}

// acceptsReplicas reports whether a node may get replicas.
func (c *candidate) acceptsReplicas() bool {
	return c.node.Roles&directory.RoleStorage != 0 && c.node.State == directory.Alive
}

// stalls reports whether a copy to the node is unlikely to complete.
func (c *candidate) stalls() bool { return c.down || c.full }

// homes returns the nodes that may get replicas.
func (l *layout) homes() []*candidate {
	return slices.DeleteFunc(slices.Clone(l.sorted), func(c *candidate) bool { return !c.acceptsReplicas() })
}

func confirmedOf(group []*candidate) []spread.Node {
	nodes := make([]spread.Node, len(group))
	for i, c := range group {
		nodes[i] = c.confirmed
	}
	return nodes
}

// assign counts a replica of a swarm for to instead of from, which may be nil.
func (l *layout) assign(swarm ident.SwarmID, from, to *candidate) {
	to.load++
	to.slots += l.size[swarm]
	if from != nil {
		from.load--
		from.slots -= l.size[swarm]
	}
}

// begin starts a move; from may be zero.
func (l *layout) begin(w *directory.Swarm, from ident.NodeID, to *candidate) {
	w.Joining, w.Leaving = to.node.ID, from
	w.Config++
	l.assign(w.ID, l.nodes[from], to)
	to.coming++
}

// replicaToReplace returns the replica of a swarm that must move, dead before drained, and whether the swarm
// needs another.
func (l *layout) replicaToReplace(w *directory.Swarm) (from ident.NodeID, needs bool) {
	if len(w.Replicas) < l.replication {
		return from, true
	}
	for _, id := range w.Replicas {
		n := l.nodes[id]
		if !n.acceptsReplicas() && (!needs || n.node.State == directory.Dead) {
			from, needs = id, true
		}
	}
	return from, needs
}

func (l *layout) canHost(c *candidate, w *directory.Swarm) bool {
	return c.acceptsReplicas() && c.load < maxPerNode && len(c.node.Rebuilt) < directory.MaxRebuilt &&
		!w.HasMember(c.node.ID)
}

// without returns the replicas of w other than from.
func (l *layout) without(w *directory.Swarm, from ident.NodeID) (rest []*candidate) {
	for _, id := range w.Replicas {
		if id != from {
			rest = append(rest, l.nodes[id])
		}
	}
	return slices.Clip(rest)
}

// replicas returns the replicas of w.
func (l *layout) replicas(w *directory.Swarm) []*candidate { return l.without(w, ident.NodeID{}) }

func weight(n *directory.Node) int { return max(int(n.Weight), 1) }

func host(addr string) string {
	if i := strings.LastIndexByte(addr, ':'); i >= 0 {
		addr = addr[:i]
	}
	return strings.Trim(addr, "[]")
}

// isLoopback reports whether a host says nothing about the machine: a cluster on one machine has no other addresses.
func isLoopback(host string) bool {
	ip, err := netip.ParseAddr(host)
	return err == nil && ip.IsLoopback()
}
