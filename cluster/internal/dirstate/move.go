package dirstate

import (
	"bytes"
	"cmp"
	"crypto/ed25519"
	"slices"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
)

// The directory sets the membership of a swarm's Raft group, one step at a time. The group's leader carries out
// each step and reports its completion. A false report gains little: the leader adds a replica before it
// removes one, and followers validate its changes.

const (
	labelReport = "starling/v1/swarm-report\x00"

	maxPerNode = 64 // replicas: more groups divide the batch that shares an fsync
	maxComing  = 4  // replicas that may be joining one node at a time
)

// Report confirms that a swarm's Raft group has the members of a configuration. For a swarm without slots it
// also confirms that the swarm is empty.
type Report struct {
	Swarm     ident.SwarmID
	Config    uint64
	Key       [32]byte // of the reporting replica
	Signature [64]byte // by Key, over label, cluster, swarm and configuration
}

func (*Report) kind() commandKind { return kindReport }

func (c *Report) body(b *cryptobyte.Builder) {
	b.AddUint32(uint32(c.Swarm))
	b.AddUint64(c.Config)
	b.AddBytes(c.Key[:])
	b.AddBytes(c.Signature[:])
}

func (c *Report) read(s *cryptobyte.String) bool {
	return s.ReadUint32((*uint32)(&c.Swarm)) && s.ReadUint64(&c.Config) && s.CopyBytes(c.Key[:]) &&
		s.CopyBytes(c.Signature[:])
}

func (c *Report) signed(cluster ident.ClusterID) []byte {
	var b cryptobyte.Builder
	b.AddBytes([]byte(labelReport))
	b.AddBytes(cluster[:])
	b.AddUint32(uint32(c.Swarm))
	b.AddUint64(c.Config)
	return b.BytesOrPanic()
}

// NewReport returns the signed report of a swarm's leader.
func NewReport(key private.SigningKey, cluster ident.ClusterID, w *directory.Swarm) *Report {
	c := &Report{Swarm: w.ID, Config: w.Config, Key: key.Public()}
	c.Signature = key.Sign(c.signed(cluster))
	return c
}

func (s *State) report(c *Report) Result {
	op := "apply report of swarm " + c.Swarm.String()
	i := slices.IndexFunc(s.swarms, func(w directory.Swarm) bool { return w.ID == c.Swarm })
	switch {
	case i < 0:
		return s.refuse(fault.New(fault.NotFound, op, "the directory does not list it"))
	case !slices.Contains(s.swarms[i].Members(), ident.NodeIDOf(c.Key[:])):
		return s.refuse(fault.New(fault.Denied, op, "the reporter has no replica of it"))
	case !ed25519.Verify(c.Key[:], c.signed(s.cluster), c.Signature[:]):
		return s.refuse(fault.New(fault.Unauthenticated, op, "is not signed by the reporter"))
	case c.Config == s.swarms[i].Config && s.isRetired(c.Swarm):
		s.swarms = slices.Delete(slices.Clone(s.swarms), i, i+1)
		s.wantSwarms = max(s.wantSwarms, 1) - 1
		return s.reconcile(s.clock, true)
	case c.Config != s.swarms[i].Config || !moving(&s.swarms[i]):
		return s.unchanged() // already reported
	}
	s.advance(&s.swarms[i])
	return s.reconcile(s.clock, true)
}

func moving(w *directory.Swarm) bool { return !w.Joining.IsZero() || !w.Leaving.IsZero() }

// advance starts the next step of a replica move after the previous one has completed.
func (s *State) advance(w *directory.Swarm) {
	w.Config++
	if !w.Joining.IsZero() {
		promoteJoining(w)
		return
	}
	s.rename(w.Leaving, w.ID)
	w.Leaving = ident.NodeID{}
}

// promoteJoining makes the joining node a replica in place of the leaving one.
func promoteJoining(w *directory.Swarm) {
	replicas := slices.DeleteFunc(w.Wanted(), func(id ident.NodeID) bool { return id == w.Leaving })
	slices.SortFunc(replicas, compareIDs)
	w.Replicas, w.Joining = replicas, ident.NodeID{}
}

// rename increments the incarnation of a node's replica of a swarm. A later replica on that node needs a new
// Raft identity, because the removed one's votes are lost.
func (s *State) rename(id ident.NodeID, swarm ident.SwarmID) {
	i, ok := s.find(id)
	if !ok {
		return
	}
	n := &s.nodes[i].node
	n.Rebuilt = slices.Clone(n.Rebuilt) // versions and copies share it
	at, found := slices.BinarySearchFunc(n.Rebuilt, swarm,
		func(r directory.Rebuilt, id ident.SwarmID) int { return cmp.Compare(r.Group, id) })
	if !found {
		n.Rebuilt = slices.Insert(n.Rebuilt, at, directory.Rebuilt{Group: swarm})
	}
	n.Rebuilt[at].Times++
}

func compareIDs(a, b ident.NodeID) int { return bytes.Compare(a[:], b[:]) }

// move starts the replica moves that are due and reports whether it changed anything. Moves off dead, draining
// or leaving nodes come first. Rebalancing starts only when there are none.
func (s *State) move() (changed bool) {
	l := s.layout()
	for i := range s.swarms {
		w := &s.swarms[i]
		if n := l.nodes[w.Joining]; n != nil && (!n.acceptsReplicas() || n.down && l.hasOtherDestination(w)) {
			// The joining node cannot complete the move. Remove it as if it had been a replica.
			w.Joining, w.Leaving = ident.NodeID{}, w.Joining
			w.Config++
			changed = true
		}
	}
	l = s.layout()
	ill := false
	for i := range s.swarms {
		w := &s.swarms[i]
		from, needs := l.replicaToReplace(w)
		ill = ill || needs
		if !needs || moving(w) {
			continue
		}
		if to := l.bestDestination(w, from); to != nil {
			l.begin(w, from, to)
			changed = true
		}
	}
	for i := 0; i < len(s.swarms) && !ill; i++ {
		w := &s.swarms[i]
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

// layout is the placement of replicas once the current moves have completed.
type layout struct {
	replication int
	nodes       map[ident.NodeID]*candidate
	sorted      []*candidate // by ID, so that all directory members iterate in the same order
}

func (s *State) layout() *layout {
	l := &layout{nodes: make(map[ident.NodeID]*candidate)}
	total, homes := 0, 0
	for i := range s.nodes {
		c := &candidate{node: &s.nodes[i].node}
		_, c.down = s.missing(c.node.ID)
		l.nodes[c.node.ID] = c
		l.sorted = append(l.sorted, c)
		if c.acceptsReplicas() {
			total += weight(c.node)
			homes++
		}
	}
	l.replication = min(int(s.replication), homes)
	for _, c := range l.sorted {
		if c.acceptsReplicas() {
			c.limit = limit(len(s.swarms)*l.replication, weight(c.node), total)
		}
	}
	for i := range s.swarms {
		w := &s.swarms[i]
		for _, id := range w.Wanted() {
			if id != w.Leaving {
				l.nodes[id].load++
			}
		}
		if c := l.nodes[w.Joining]; c != nil {
			c.coming++
		}
	}
	return l
}

// acceptsReplicas reports whether a node may get replicas.
func (c *candidate) acceptsReplicas() bool {
	return c.node.Roles&directory.RoleStorage != 0 && c.node.State == directory.Alive
}

// begin starts a move; from may be zero.
func (l *layout) begin(w *directory.Swarm, from ident.NodeID, to *candidate) {
	w.Joining, w.Leaving = to.node.ID, from
	w.Config++
	to.load++
	to.coming++
	if c := l.nodes[from]; c != nil {
		c.load--
	}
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

// bestDestination returns the best node for the replica on from, or nil.
func (l *layout) bestDestination(w *directory.Swarm, from ident.NodeID) (best *candidate) {
	rest := l.without(w, from)
	for _, c := range l.sorted {
		if l.canHost(c, w) && c.coming < maxComing && (best == nil || l.compare(w.ID, rest, c, best) < 0) {
			best = c
		}
	}
	return best
}

// hasOtherDestination reports whether another reachable node could host the moving replica.
func (l *layout) hasOtherDestination(w *directory.Swarm) bool {
	other := l.bestDestination(w, w.Leaving)
	return other != nil && !other.down
}

func (l *layout) canHost(c *candidate, w *directory.Swarm) bool {
	return c.acceptsReplicas() && c.load < maxPerNode && len(c.node.Rebuilt) < directory.MaxRebuilt &&
		!slices.Contains(w.Members(), c.node.ID)
}

// without returns the replicas of w other than from.
func (l *layout) without(w *directory.Swarm, from ident.NodeID) (rest []*candidate) {
	for _, id := range w.Replicas {
		if id != from {
			rest = append(rest, l.nodes[id])
		}
	}
	return rest
}

// compare orders two destinations for a replica, better first. It prefers, in order, a node that is reachable,
// is below its limit, shares fewer zones and hosts with rest, has fewer replicas, and ranks higher.
func (l *layout) compare(swarm ident.SwarmID, rest []*candidate, a, b *candidate) int {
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
		if sameHost(o.node, c.node) {
			n++
		}
	}
	return n
}

// better returns a move that spreads the replicas over more zones or hosts, or improves the load balance by
// more than a tenth. to is nil if there is none. Every move is an improvement, so rebalancing terminates.
func (l *layout) better(w *directory.Swarm) (from, to *candidate) {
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
