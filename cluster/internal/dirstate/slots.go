package dirstate

import (
	"crypto/ed25519"
	"slices"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
)

// Slots move between swarms in steps of a few at a time. During a step the directory has a SlotMove. The
// destination copies the slots, and its leader reports when it has nearly caught up. The slots are then frozen,
// and each replica of both swarms reports its digest. When majorities of both report the same digest, ownership
// changes. That is the only commit point; until then the step can be abandoned.

const (
	labelSlots = "starling/v1/slot-report\x00"

	// A step has as many slots as hold about stepBytes, estimated from the last step. They freeze together.
	stepBytes    = 4 << 20
	firstStep    = 32
	maxStep      = 1024
	maxTransfers = 64
)

// Transfer is a pending move of slots between swarms.
type Transfer struct {
	First, Last ident.Slot
	From, To    ident.SwarmID // From 0: any current owner
}

func (t *Transfer) append(b *cryptobyte.Builder) {
	b.AddUint16(uint16(t.First))
	b.AddUint16(uint16(t.Last))
	b.AddUint32(uint32(t.From))
	b.AddUint32(uint32(t.To))
}

func (t *Transfer) read(s *cryptobyte.String) bool {
	return s.ReadUint16((*uint16)(&t.First)) && s.ReadUint16((*uint16)(&t.Last)) &&
		s.ReadUint32((*uint32)(&t.From)) && s.ReadUint32((*uint32)(&t.To)) && t.Last < ident.SlotCount
}

// slotVote is one replica's digest of the moving slots.
type slotVote struct {
	node   ident.NodeID
	swarm  ident.SwarmID
	digest [32]byte
}

// SlotReport carries a replica's digest of the moving slots. Before they are frozen, a replica of the
// destination sends one to report that they can be.
type SlotReport struct {
	Number    uint64 // of the move
	Swarm     ident.SwarmID
	Digest    [32]byte // of the rows; zero before the slots are frozen
	Bytes     uint64   // of the rows, or of as many average slots if that is more
	Key       [32]byte // of the replica's node
	Signature [64]byte // by Key, over label, cluster and the fields above
}

// Thaw unfreezes slots whose replicas did not agree in time.
type Thaw struct{ Number uint64 }

func (*SlotReport) kind() commandKind { return kindSlots }

func (*Thaw) kind() commandKind { return kindThaw }

func (c *Thaw) body(b *cryptobyte.Builder) { b.AddUint64(c.Number) }

func (c *SlotReport) body(b *cryptobyte.Builder) {
	b.AddUint64(c.Number)
	b.AddUint32(uint32(c.Swarm))
	b.AddBytes(c.Digest[:])
	b.AddUint64(c.Bytes)
	b.AddBytes(c.Key[:])
	b.AddBytes(c.Signature[:])
}

func (c *SlotReport) read(s *cryptobyte.String) bool {
	return s.ReadUint64(&c.Number) && s.ReadUint32((*uint32)(&c.Swarm)) && s.CopyBytes(c.Digest[:]) &&
		s.ReadUint64(&c.Bytes) && s.CopyBytes(c.Key[:]) && s.CopyBytes(c.Signature[:])
}

func (c *SlotReport) signed(cluster ident.ClusterID) []byte {
	var b cryptobyte.Builder
	b.AddBytes([]byte(labelSlots))
	b.AddBytes(cluster[:])
	b.AddUint64(c.Number)
	b.AddUint32(uint32(c.Swarm))
	b.AddBytes(c.Digest[:])
	b.AddUint64(c.Bytes)
	return b.BytesOrPanic()
}

// NewSlotReport returns a replica's signed report on the moving slots.
func NewSlotReport(key private.SigningKey, cluster ident.ClusterID, number uint64, swarm ident.SwarmID,
	digest [32]byte, bytes uint64) *SlotReport {
	c := &SlotReport{Number: number, Swarm: swarm, Digest: digest, Bytes: bytes, Key: key.Public()}
	c.Signature = key.Sign(c.signed(cluster))
	return c
}

func (s *State) slotReport(c *SlotReport) Result {
	op := "apply slot report of swarm " + c.Swarm.String()
	node := ident.NodeIDOf(c.Key[:])
	m := s.moving
	if m == nil || c.Number != m.Number || c.Swarm != m.To && (c.Swarm != m.From || !m.Frozen) {
		return s.unchanged() // the report is out of date
	}
	switch {
	case !slices.Contains(s.swarm(c.Swarm).Replicas, node):
		return s.refuse(fault.New(fault.Denied, op, "the reporter has no replica of it"))
	case !ed25519.Verify(c.Key[:], c.signed(s.cluster), c.Signature[:]):
		return s.refuse(fault.New(fault.Unauthenticated, op, "is not signed by the reporter"))
	case !m.Frozen:
		s.step(func(m *directory.SlotMove) { m.Frozen = true })
		return s.reconcile(s.clock, true)
	}
	s.votes = slices.DeleteFunc(s.votes,
		func(v slotVote) bool { return v.node == node && v.swarm == c.Swarm })
	s.votes = append(s.votes, slotVote{node, c.Swarm, c.Digest})
	from, sure := s.majorityDigest(m.From)
	to, same := s.majorityDigest(m.To)
	switch {
	case !sure || !same:
		return s.unchanged()
	case from == to:
		s.assignSlots(m)
		slots := uint64(m.Last-m.First) + 1
		s.perStep = uint16(min(max(slots*stepBytes/max(c.Bytes, 1), 1), 4*slots, maxStep))
	case !s.allHave(directory.RecopyProtocol): // earlier releases abandon the transfer
		s.transfers = s.transfers[1:]
	} // otherwise the exporter may have sent false rows, and the step begins again under a new ID
	s.moving, s.votes = nil, nil
	return s.reconcile(s.clock, true)
}

// allHave reports whether every node has announced protocol p.
func (s *State) allHave(p directory.Protocol) bool {
	return !slices.ContainsFunc(s.nodes, func(m member) bool {
		return m.node.State != directory.Removed && m.node.Protocol() < p
	})
}

func (s *State) swarm(id ident.SwarmID) *directory.Swarm {
	for i := range s.swarms {
		if s.swarms[i].ID == id {
			return &s.swarms[i]
		}
	}
	return new(directory.Swarm)
}

// majorityDigest returns the digest that most replicas of a swarm have.
func (s *State) majorityDigest(id ident.SwarmID) (digest [32]byte, ok bool) {
	replicas := s.swarm(id).Replicas
	count := make(map[[32]byte]int)
	for _, v := range s.votes {
		if v.swarm == id && slices.Contains(replicas, v.node) {
			if count[v.digest]++; count[v.digest] > len(replicas)/2 {
				return v.digest, true
			}
		}
	}
	return digest, false
}

// step begins the next step of the move.
func (s *State) step(change func(*directory.SlotMove)) {
	next := *s.moving
	next.Number = s.nextVersion()
	change(&next)
	s.moving, s.votes = &next, nil
}

func (s *State) thaw(c *Thaw) Result {
	if s.moving == nil || !s.moving.Frozen || s.moving.Number != c.Number {
		return s.unchanged()
	}
	s.step(func(m *directory.SlotMove) { m.Frozen = false })
	return s.reconcile(s.clock, true)
}

// assignSlots gives slots to their new swarm and raises their configuration number. Adjacent ranges of one
// swarm merge, with the higher number.
func (s *State) assignSlots(m *directory.SlotMove) {
	var out []directory.SlotRange
	add := func(r directory.SlotRange) {
		if r.First > r.Last {
			return
		}
		if n := len(out); n > 0 && out[n-1].Swarm == r.Swarm {
			out[n-1].Last, out[n-1].Config = r.Last, max(out[n-1].Config, r.Config)
			return
		}
		out = append(out, r)
	}
	for _, r := range s.slots {
		if r.Last < m.First || r.First > m.Last {
			add(r)
			continue
		}
		before, given, after := r, r, r
		if r.First < m.First {
			before.Last = m.First - 1
			add(before)
		}
		given.First, given.Last = max(r.First, m.First), min(r.Last, m.Last)
		given.Swarm, given.Config = m.To, r.Config+1
		add(given)
		if r.Last > m.Last {
			after.First = m.Last + 1
			add(after)
		}
	}
	s.slots = out
}

func (s *State) appendSlotMoves(b *cryptobyte.Builder) {
	b.AddUint32(uint32(s.lastSwarm))
	b.AddUint16(s.perStep)
	b.AddUint8(uint8(len(s.transfers)))
	for i := range s.transfers {
		s.transfers[i].append(b)
	}
	b.AddUint8(flag(s.moving != nil))
	if s.moving != nil {
		s.moving.Append(b)
	}
	b.AddUint8(uint8(len(s.votes)))
	for _, v := range s.votes {
		b.AddBytes(v.node[:])
		b.AddUint32(uint32(v.swarm))
		b.AddBytes(v.digest[:])
	}
}

func (s *State) readSlotMoves(in *cryptobyte.String) bool {
	var count, moves uint8
	if !in.ReadUint32((*uint32)(&s.lastSwarm)) || !in.ReadUint16(&s.perStep) || !in.ReadUint8(&count) ||
		count > maxTransfers {
		return false
	}
	for range count {
		var t Transfer
		if !t.read(in) {
			return false
		}
		s.transfers = append(s.transfers, t)
	}
	if !in.ReadUint8(&moves) || moves > 1 {
		return false
	}
	if moves == 1 {
		if s.moving = new(directory.SlotMove); !s.moving.Read(in) {
			return false
		}
	}
	if !in.ReadUint8(&count) {
		return false
	}
	for range count {
		var v slotVote
		if !in.CopyBytes(v.node[:]) || !in.ReadUint32((*uint32)(&v.swarm)) || !in.CopyBytes(v.digest[:]) {
			return false
		}
		s.votes = append(s.votes, v)
	}
	return true
}

// Moving returns the current slot move, or nil. Callers must not modify it.
func (s *State) Moving() *directory.SlotMove { return s.moving }
