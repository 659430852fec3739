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

// abandonMove removes the joining node as if it had been a replica.
func abandonMove(w *directory.Swarm) {
	w.Joining, w.Leaving = ident.NodeID{}, w.Joining
	w.Config++
}

// move starts the replica moves that are due and reports whether it changed anything. Moves off dead, draining
// or leaving nodes come first. Rebalancing starts only when there are none.
func (s *State) move() (changed bool) {
	l := s.layout()
	p := s.policy(l)
	for i := range s.swarms {
		w := &s.swarms[i]
		if shouldAbandon(l, p, w) {
			abandonMove(w)
			changed = true
		}
	}
	if changed {
		l = s.layout()
		p = s.policy(l)
	}
	ill := false
	for i := range s.swarms {
		w := &s.swarms[i]
		from, needs := l.replicaToReplace(w)
		ill = ill || needs
		if !needs || moving(w) {
			continue
		}
		if to := p.destination(w, from); to != nil && to.coming < maxComing {
			l.begin(w, from, to)
			changed = true
		}
	}
	if !ill && p.improve(s.swarms) {
		changed = true
	}
	return changed
}

// shouldAbandon reports whether a swarm should give up the copy to its joining node, which blocks its other moves.
func shouldAbandon(l *layout, p policy, w *directory.Swarm) bool {
	to := l.nodes[w.Joining]
	switch {
	case to == nil:
		return false
	case !to.acceptsReplicas():
		return true
	case !to.stalls():
		return false
	}
	if _, needs := l.replicaToReplace(w); to.full && !needs {
		return true
	}
	other := p.destination(w, w.Leaving)
	return other != nil && !other.stalls()
}
