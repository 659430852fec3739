package dirstate

import (
	"bytes"
	"crypto/ed25519"
	"slices"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/unixms"
)

const labelAbsent = "starling/v1/absent-nodes\x00"

// Missed lists the nodes that a signer cannot reach, or that should get no replicas for now.
type Missed struct {
	Dead []ident.NodeID // unreachable for so long that their replicas must move
	Down []ident.NodeID // for less time: they keep their replicas, but other nodes are preferred for new ones
	Full []ident.NodeID // a replica did not fit on their disks; needs directory.NoRoomProtocol
}

// Absent is one signer's report of unreachable nodes. It replaces the signer's previous report.
type Absent struct {
	Key    [32]byte // the signer's
	Serial uint64   // increases with each report
	Missed
	Signature [64]byte // by Key, over label, cluster, serial and nodes
}

// absence is the latest report of one signer.
type absence struct {
	key    [32]byte
	serial uint64
	Missed
}

// Flags in the count of dead nodes, for the lists that follow.
const (
	withDown = 1 << 15
	withFull = 1 << 14
)

func (a *absence) append(b *cryptobyte.Builder) {
	list := func(nodes []ident.NodeID, flags uint16) {
		b.AddUint16(flags | uint16(len(nodes)))
		for _, id := range nodes {
			b.AddBytes(id[:])
		}
	}
	b.AddBytes(a.key[:])
	b.AddUint64(a.serial)
	var flags uint16
	if len(a.Down) > 0 {
		flags |= withDown
	}
	if len(a.Full) > 0 {
		flags |= withFull
	}
	list(a.Dead, flags)
	for _, nodes := range [][]ident.NodeID{a.Down, a.Full} {
		if len(nodes) > 0 {
			list(nodes, 0)
		}
	}
}

func (a *absence) read(s *cryptobyte.String) bool {
	list := func(nodes *[]ident.NodeID, n uint16) bool {
		if n > directory.MaxNodes || len(*s) < 32*int(n) {
			return false
		}
		for range n {
			var id ident.NodeID
			s.CopyBytes(id[:])
			*nodes = append(*nodes, id)
		}
		return true
	}
	var n uint16
	if !s.CopyBytes(a.key[:]) || !s.ReadUint64(&a.serial) || !s.ReadUint16(&n) ||
		!list(&a.Dead, n&^(withDown|withFull)) {
		return false
	}
	optional := func(nodes *[]ident.NodeID, flag uint16) bool {
		var count uint16
		return n&flag == 0 || s.ReadUint16(&count) && count > 0 && list(nodes, count)
	}
	return optional(&a.Down, withDown) && optional(&a.Full, withFull)
}

func (*Absent) kind() commandKind { return kindAbsent }

func (c *Absent) body(b *cryptobyte.Builder) {
	(&absence{c.Key, c.Serial, c.Missed}).append(b)
	b.AddBytes(c.Signature[:])
}

func (c *Absent) read(s *cryptobyte.String) bool {
	var a absence
	ok := a.read(s) && s.CopyBytes(c.Signature[:])
	c.Key, c.Serial, c.Missed = a.key, a.serial, a.Missed
	return ok
}

func (c *Absent) signed(cluster ident.ClusterID) []byte {
	var b cryptobyte.Builder
	b.AddBytes([]byte(labelAbsent))
	b.AddBytes(cluster[:])
	(&absence{c.Key, c.Serial, c.Missed}).append(&b)
	return b.BytesOrPanic()
}

// NewAbsent returns a signer's signed report.
func NewAbsent(key private.SigningKey, cluster ident.ClusterID, serial uint64, nodes Missed) *Absent {
	c := &Absent{Key: key.Public(), Serial: serial, Missed: nodes}
	c.Signature = key.Sign(c.signed(cluster))
	return c
}

func (s *State) absent(c *Absent) Result {
	const op = "record absent nodes"
	at, ok := slices.BinarySearchFunc(s.absences, c.Key,
		func(a absence, key [32]byte) int { return bytes.Compare(a.key[:], key[:]) })
	switch {
	case !s.signs(c.Key):
		return s.refuse(fault.New(fault.Denied, op, "the reporter is not a signer of the directory"))
	case !ed25519.Verify(c.Key[:], c.signed(s.cluster), c.Signature[:]):
		return s.refuse(fault.New(fault.Unauthenticated, op, "is not signed by the reporter"))
	case len(c.Full) > 0 && !s.allHave(directory.NoRoomProtocol):
		return s.refuse(s.require(op, directory.NoRoomProtocol))
	case ok && c.Serial <= s.absences[at].serial:
		return s.refuse(fault.New(fault.Stale, op, "serial %d, have %d", c.Serial, s.absences[at].serial))
	case !ok:
		s.absences = slices.Insert(s.absences, at, absence{})
	}
	s.absences[at] = absence{c.Key, c.Serial, c.Missed}
	return s.reconcile(s.clock, false)
}

// LastReport returns the serial and the nodes of a signer's last report.
func (s *State) LastReport(key [32]byte) (serial uint64, nodes Missed) {
	for _, a := range s.absences {
		if a.key == key {
			return a.serial, a.Missed
		}
	}
	return 0, Missed{}
}

// reportsNeeded returns how many signers must report a node for it to be dead or down: at least two, and more
// than may be faulty.
func reportsNeeded(signers int) int { return min(signers, max(2, (signers-1)/3+1)) }

// missing reports whether enough signers report a node as dead, and whether enough report it as at least down.
func (s *State) missing(id ident.NodeID) (dead, down bool) {
	long, short := 0, 0
	for _, a := range s.absences {
		switch {
		case !s.signs(a.key):
		case slices.Contains(a.Dead, id):
			long++
		case slices.Contains(a.Down, id):
			short++
		}
	}
	if long+short == 0 {
		return false, false
	}
	need := reportsNeeded(len(s.Signers().Signers))
	return long >= need, long+short >= need
}

// isFull reports whether enough signers report that a node has no room for a replica.
func (s *State) isFull(id ident.NodeID) bool {
	reports := 0
	for _, a := range s.absences {
		if slices.Contains(a.Full, id) && s.signs(a.key) {
			reports++
		}
	}
	return reports > 0 && reports >= reportsNeeded(len(s.Signers().Signers))
}

func (s *State) hasFullReports() bool {
	return slices.ContainsFunc(s.absences, func(a absence) bool { return len(a.Full) > 0 })
}

// stateOf derives a node's state from the operator's orders and the signers' reports.
func (s *State) stateOf(m *member) directory.State {
	if m.node.State == directory.Removed || m.wanted == Remove && !s.signs(m.node.Key) &&
		!s.hasReplicas(m.node.ID) {
		return directory.Removed
	}
	switch dead, _ := s.missing(m.node.ID); {
	case dead:
		return directory.Dead
	case m.wanted != 0:
		return directory.Draining
	}
	return directory.Alive
}

// hasReplicas reports whether a node is a member of any swarm.
func (s *State) hasReplicas(id ident.NodeID) bool {
	return slices.ContainsFunc(s.swarms,
		func(w directory.Swarm) bool { return slices.Contains(w.Members(), id) })
}

// updateStates derives the nodes' states and reports whether any has changed.
func (s *State) updateStates() (changed bool) {
	for i := range s.nodes {
		m := &s.nodes[i]
		state := s.stateOf(m)
		changed = changed || state != m.node.State
		m.node.State = state
		if state == directory.Removed {
			m.node.OnionKeys = nil
		}
	}
	return changed
}

// reconcile derives the nodes' states and the next moves of replicas and slots. It creates a version if that,
// or the caller, changed the directory.
func (s *State) reconcile(now unixms.Time, changed bool) Result {
	for again := true; again; {
		again = s.move()
		again = s.updateStates() || again
		changed = changed || again
	}
	if s.startTransfers() {
		changed = true
	}
	if !changed {
		return s.unchanged()
	}
	return s.commit(now)
}
