package dirstate

import (
	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/unixms"
)

// recoverPart is how many bytes of a Recovery one command carries.
const recoverPart = 24 << 10

// maxRecovery is the size in bytes of the largest Recovery.
const maxRecovery = directory.MaxSize + directory.MaxAnnex + admission.MaxRoster + 1<<20

// Recover is one of the first commands of a recovered directory group. Together they carry the newest signed
// directory, from which the group continues.
type Recover struct {
	Now    unixms.Time // the leader's
	Offset uint32      // of Part; 0 restarts the sequence
	Total  uint32      // bytes of the whole Recovery
	Part   []byte
}

func (*Recover) kind() commandKind { return kindRecover }

func (c *Recover) body(b *cryptobyte.Builder) {
	b.AddUint64(uint64(c.Now))
	b.AddUint32(c.Offset)
	b.AddUint32(c.Total)
	b.AddUint16LengthPrefixed(func(b *cryptobyte.Builder) { b.AddBytes(c.Part) })
}

func (c *Recover) read(s *cryptobyte.String) bool {
	var part cryptobyte.String
	ok := readTime(s, &c.Now) && s.ReadUint32(&c.Offset) && s.ReadUint32(&c.Total) &&
		c.Total <= maxRecovery &&
		s.ReadUint16LengthPrefixed(&part)
	c.Part = part
	return ok
}

// Recovery returns the commands that start a new directory group from a signed directory. Either its newest
// signer set must order the recovery, or it must have format 1. proof returns each node's proof of the
// cluster secret. roster may be nil. Errors: Invalid.
func Recovery(now unixms.Time, signed *directory.Signed, roster *admission.Roster,
	proof func(key [32]byte) [32]byte) ([]Command, error) {
	d, err := signed.Decode()
	if err != nil {
		return nil, err
	}
	var b cryptobyte.Builder
	b.AddUint32LengthPrefixed(func(b *cryptobyte.Builder) { b.AddBytes(signed.Encode()) })
	for i := range d.Nodes {
		p := proof(d.Nodes[i].Key)
		b.AddBytes(p[:])
	}
	if roster != nil && roster.Serial > 0 {
		b.AddBytes(roster.Encode())
	}
	all := b.BytesOrPanic()
	var out []Command
	for at := 0; at < len(all); at += recoverPart {
		out = append(out, &Recover{Now: now, Offset: uint32(at), Total: uint32(len(all)),
			Part: all[at:min(at+recoverPart, len(all))]})
	}
	return out, nil
}

// recover collects the parts and, after the last, initializes the state from the directory in them.
func (s *State) recover(c *Recover) Result {
	const op = "recover directory"
	if s.founded {
		return s.unchanged()
	}
	if c.Offset == 0 {
		s.recovery = nil
	}
	if int(c.Offset) != len(s.recovery) || len(s.recovery)+len(c.Part) > int(c.Total) {
		return s.refuse(fault.New(fault.Invalid, op, "part at %d of %d does not follow %d bytes", c.Offset,
			c.Total, len(s.recovery)))
	}
	s.recovery = append(s.recovery, c.Part...)
	if len(s.recovery) < int(c.Total) {
		return s.unchanged()
	}
	all := s.recovery
	s.recovery = nil
	if err := s.adoptDirectory(all); err != nil {
		return s.refuse(err)
	}
	if s.roster != nil { // other nodes may have had a later one
		s.roster = s.roster.Renewed(c.Now)
	}
	return s.commit(c.Now)
}

// adoptDirectory initializes an empty state from a signed directory.
func (s *State) adoptDirectory(recovery []byte) error {
	const op = "recover directory"
	in := cryptobyte.String(recovery)
	signed, ok := readSigned(&in)
	if !ok || signed == nil {
		return fault.New(fault.Invalid, op, "is malformed")
	}
	file := s.signers.file
	d, err := file.Verify(signed)
	if err != nil {
		return err
	}
	if err := signed.CheckAnnex(d); err != nil {
		return err
	}
	set := file.Newest(signed.Sets)
	switch {
	case signed.IsFormat1() && len(signed.Sets) == 0 && len(d.Swarms) > 0 && len(in) == 32*len(d.Nodes):
	case set.Group == 0 || set.Group != set.Number ||
		d.Version >= uint64(set.Number)*directory.VersionsPerSet:
		return fault.New(fault.Denied, op, "the admin key did not sign the recovery by set %d", set.Number)
	case len(d.Swarms) == 0 || len(in) < 32*len(d.Nodes) || !s.readRoster(in[32*len(d.Nodes):]):
		return fault.New(fault.Invalid, op, "has no swarms, or lacks the proof of a node")
	}
	s.founded, s.expect, s.wantSwarms, s.params = true, uint16(len(d.Nodes)), uint16(len(d.Swarms)), d.Params
	s.clock, s.swarms, s.slots, s.annex = d.IssuedAt, d.Swarms, d.Slots, d.Annex
	s.expired = d.Expired
	s.lastSwarm = d.Newest() // slot moves that were in progress are abandoned
	for i := range d.Swarms {
		s.replication = max(s.replication, uint8(len(d.Swarms[i].Replicas)))
	}
	if d.Params.Grows() {
		s.replication = max(s.replication, grownReplicas)
	}
	for i := range d.Nodes {
		// The directory already reflects the node's earlier descriptors.
		m := member{node: d.Nodes[i], serial: uint64(d.IssuedAt)}
		in.CopyBytes(m.proof[:])
		if m.node.State == directory.Draining {
			m.wanted = Drain // or Remove, which the operator can order again
		}
		s.nodes = append(s.nodes, m)
	}
	s.ordered = uint64(d.IssuedAt) // prevents the replay of earlier orders
	s.signers.charters, s.signers.sets = signed.Charters, signed.Sets
	number := d.Version
	if signed.IsFormat1() {
		number += directory.UpgradeGap
	}
	s.recent = []version{{number: number, body: signed.Body, digest: directory.Digest(signed.Body),
		annex: signed.Annex, sigs: signed.Signatures}}
	s.signed, s.signedNo = &directory.Signed{Body: signed.Body, Annex: signed.Annex, Signatures: signed.Signatures}, d.Version
	return nil
}
