package dirstate

import (
	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// snapshotVersion is the newest. Earlier ones are read: 3 had no moves of slots, 2 no directory.Bounds
// either.
const snapshotVersion = 4

// optionsVersion adds directory.Options. It is written only if one is set, which needs protocol 3.
const optionsVersion = 5

// chartersVersion has a flag for the options, and adds charters and ballots. It is written only if there are any, which
// needs directory.CharterProtocol.
const chartersVersion = 6

// confirmedVersion adds confirmed labels. It is written only if there are any, which needs directory.PlacementProtocol.
const confirmedVersion = 7

// expiredVersion adds the expired periods and reports of full nodes. It is written only if there are any, which needs protocol 7.
const expiredVersion = 8

// MaxSnapshot is the size in bytes of the largest snapshot.
const MaxSnapshot = (keepVersions + 4) * directory.MaxSize

// Snapshot returns the whole state. Equal states give equal bytes.
func (s *State) Snapshot() []byte {
	var b cryptobyte.Builder
	version := uint8(snapshotVersion)
	hasOptions := s.params.Options != (directory.Options{})
	switch {
	case s.expired != directory.ExpiredPeriods{} || s.hasFullReports():
		version = expiredVersion
	case s.hasConfirmations():
		version = confirmedVersion
	case len(s.signers.charters)+len(s.signers.ballots) > 0:
		version = chartersVersion
	case hasOptions:
		version = optionsVersion
	}
	b.AddUint8(version)
	if version >= chartersVersion {
		b.AddUint8(flag(hasOptions))
		directory.AppendCharters(&b, s.signers.charters)
		directory.AppendCharters(&b, s.signers.ballots)
	}
	b.AddBytes(s.cluster[:])
	s.signers.append(&b)
	b.AddUint32LengthPrefixed(func(b *cryptobyte.Builder) { b.AddBytes(s.recovery) })
	b.AddUint8(flag(s.founded))
	b.AddUint16(s.expect)
	b.AddUint16(s.wantSwarms)
	b.AddUint8(s.replication)
	s.params.AppendAll(&b)
	if hasOptions {
		s.params.Options.Append(&b)
	}
	b.AddUint64(uint64(s.clock))
	b.AddUint16(uint16(len(s.nodes)))
	for i := range s.nodes {
		b.AddUint64(s.nodes[i].serial)
		b.AddBytes(s.nodes[i].proof[:])
		b.AddUint8(uint8(s.nodes[i].wanted))
		s.nodes[i].node.Append(&b)
	}
	b.AddUint16(uint16(len(s.swarms)))
	for i := range s.swarms {
		s.swarms[i].Append(&b)
	}
	b.AddUint16(uint16(len(s.slots)))
	for _, r := range s.slots {
		b.AddUint16(uint16(r.First))
		b.AddUint16(uint16(r.Last))
		b.AddUint32(uint32(r.Swarm))
		b.AddUint64(r.Config)
	}
	s.appendOrders(&b)
	s.appendSlotMoves(&b)
	if version >= confirmedVersion {
		s.appendConfirmations(&b)
	}
	if version >= expiredVersion {
		s.appendExpired(&b)
	}
	b.AddUint8(uint8(len(s.recent)))
	for i := range s.recent {
		v := &s.recent[i]
		b.AddUint64(v.number)
		signed := directory.Signed{Body: v.body, Annex: v.annex, Signatures: v.sigs}
		b.AddUint32LengthPrefixed(func(b *cryptobyte.Builder) { b.AddBytes(signed.Encode()) })
	}
	b.AddUint64(s.signedNo)
	b.AddUint32LengthPrefixed(func(b *cryptobyte.Builder) {
		if s.signed != nil {
			b.AddBytes(s.signed.Encode())
		}
	})
	if s.roster != nil { // only with protocol 3
		b.AddBytes(s.roster.Encode())
	}
	return b.BytesOrPanic()
}

// Restore replaces the state with that of a snapshot. On an error the old state stays. Errors: Corrupt,
// Denied (of another cluster).
func (s *State) Restore(p []byte) error {
	bad := fault.New(fault.Corrupt, "restore directory snapshot", "is malformed")
	in := cryptobyte.String(p)
	n := &State{signers: signers{file: s.signers.file}}
	var version, founded uint8
	var nodes, swarms, slots uint16
	var recovery uint32
	if !in.ReadUint8(&version) || version < 2 || version > expiredVersion {
		return bad
	}
	hasOptions := flag(version == optionsVersion)
	if version >= chartersVersion && (!in.ReadUint8(&hasOptions) || hasOptions > 1 ||
		!directory.ReadCharters(&in, &n.signers.charters) || !directory.ReadCharters(&in, &n.signers.ballots)) {
		return bad
	}
	header := in.CopyBytes(n.cluster[:]) && n.signers.read(&in) && in.ReadUint32(&recovery) && recovery <= maxRecovery &&
		in.ReadBytes(&n.recovery, int(recovery)) && in.ReadUint8(&founded) && founded <= 1 &&
		in.ReadUint16(&n.expect) && in.ReadUint16(&n.wantSwarms) && in.ReadUint8(&n.replication)
	if !header || !n.readParams(&in, version, hasOptions == 1) {
		return bad
	}
	if !readTime(&in, &n.clock) || !in.ReadUint16(&nodes) || nodes > directory.MaxNodes {
		return bad
	}
	if n.cluster != s.cluster {
		return fault.New(fault.Denied, "restore directory snapshot", "is of cluster %s, want %s",
			n.cluster, s.cluster)
	}
	n.founded = founded == 1
	for range nodes {
		var m member
		if !in.ReadUint64(&m.serial) || !in.CopyBytes(m.proof[:]) || !in.ReadUint8((*uint8)(&m.wanted)) ||
			!m.node.Read(&in) {
			return bad
		}
		n.nodes = append(n.nodes, m)
	}
	if !in.ReadUint16(&swarms) || swarms > directory.MaxSwarms {
		return bad
	}
	for range swarms {
		var w directory.Swarm
		if !w.Read(&in) {
			return bad
		}
		n.swarms = append(n.swarms, w)
	}
	if !in.ReadUint16(&slots) || slots > ident.SlotCount {
		return bad
	}
	for range slots {
		var r directory.SlotRange
		if !in.ReadUint16((*uint16)(&r.First)) || !in.ReadUint16((*uint16)(&r.Last)) ||
			!in.ReadUint32((*uint32)(&r.Swarm)) || !in.ReadUint64(&r.Config) || r.Last >= ident.SlotCount {
			return bad
		}
		n.slots = append(n.slots, r)
	}
	if len(n.swarms) > 0 {
		n.lastSwarm = n.swarms[len(n.swarms)-1].ID
	}
	if !n.readTail(in, version) {
		return bad
	}
	*s = *n
	return nil
}

// readParams reads the cluster's parameters from a snapshot of a version.
func (s *State) readParams(in *cryptobyte.String, version uint8, hasOptions bool) bool {
	if !s.params.Read(in) {
		return false
	}
	if version > 2 && !s.params.ReadBounds(in) {
		return false
	}
	return !hasOptions || s.params.Options.Read(in)
}

// readTail reads all that follows the slots in a snapshot of a version.
func (s *State) readTail(in cryptobyte.String, version uint8) bool {
	if !s.readOrders(&in) {
		return false
	}
	if version > 3 && !s.readSlotMoves(&in) {
		return false
	}
	if version >= confirmedVersion && !s.readConfirmations(&in) {
		return false
	}
	if version >= expiredVersion && !s.readExpired(&in) {
		return false
	}
	return s.restoreVersions(&in) && s.readRoster(in)
}

// appendOrders writes the last order's serial, the tickets and the signers' absence reports.
func (s *State) appendOrders(b *cryptobyte.Builder) {
	b.AddUint64(s.ordered)
	b.AddUint8(uint8(len(s.tickets)))
	for i := range s.tickets {
		s.tickets[i].append(b)
	}
	b.AddUint8(uint8(len(s.absences)))
	for i := range s.absences {
		s.absences[i].append(b)
	}
}

func (s *State) readOrders(in *cryptobyte.String) bool {
	var tickets, absences uint8
	if !in.ReadUint64(&s.ordered) || !in.ReadUint8(&tickets) || tickets > maxTickets {
		return false
	}
	for range tickets {
		var t Ticket
		if !t.read(in) {
			return false
		}
		s.tickets = append(s.tickets, t)
	}
	if !in.ReadUint8(&absences) {
		return false
	}
	for range absences {
		var a absence
		if !a.read(in) {
			return false
		}
		s.absences = append(s.absences, a)
	}
	return true
}

func (s *State) restoreVersions(in *cryptobyte.String) bool {
	var count uint8
	if !in.ReadUint8(&count) || count > keepVersions {
		return false
	}
	for range count {
		var v version
		if !in.ReadUint64(&v.number) {
			return false
		}
		signed, ok := readSigned(in)
		if !ok || signed == nil || len(signed.Sets) > 0 { // the state has the sets of signers itself
			return false
		}
		v.body, v.sigs, v.digest = signed.Body, signed.Signatures, directory.Digest(signed.Body)
		v.annex = signed.Annex
		s.recent = append(s.recent, v)
	}
	var ok bool
	if !in.ReadUint64(&s.signedNo) {
		return false
	}
	s.signed, ok = readSigned(in)
	return ok && (s.signed != nil) == (s.signedNo != 0)
}

// readSigned reads a signed directory with a 32-bit length; nil for an empty one.
func readSigned(in *cryptobyte.String) (*directory.Signed, bool) {
	var size uint32
	var b []byte
	if !in.ReadUint32(&size) || int64(size) > int64(len(*in)) || !in.ReadBytes(&b, int(size)) {
		return nil, false
	}
	if size == 0 {
		return nil, true
	}
	signed, err := directory.DecodeSigned(b)
	return signed, err == nil
}

func flag(v bool) uint8 {
	if v {
		return 1
	}
	return 0
}
