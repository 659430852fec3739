package directory

import (
	"crypto/sha256"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Limits of a directory.
const (
	FormatVersion = 3        // without Bounds
	boundsVersion = 4        // with Bounds; used only if one is set, to keep the encoding unique
	MaxSize       = 16 << 20 // bytes of an encoded directory
	MaxNodes      = 1000
	MaxSwarms     = 4096
	MaxReplicas   = 16
	MaxOnionKeys  = 8
	MaxLabel      = 64 // bytes of a zone or an operator
	MaxRebuilt    = 1024
	// MaxIncarnation is the highest incarnation of a node.
	MaxIncarnation = 1<<16 - 1
)

const labelDigest = "starling/v1/directory-digest\x00"

// Digest returns the SHA-256 of a label and an encoded directory.
func Digest(body []byte) (d [32]byte) {
	h := sha256.New()
	h.Write([]byte(labelDigest))
	h.Write(body)
	h.Sum(d[:0])
	return d
}

// Encode returns the canonical encoding of d. Errors: Invalid (d violates a limit or an ordering rule).
func (d *Directory) Encode() ([]byte, error) {
	if err := d.check(); err != nil {
		return nil, err
	}
	var b cryptobyte.Builder
	version := uint8(FormatVersion)
	if d.Params.Bounds != (Bounds{}) {
		version = boundsVersion
	}
	b.AddUint8(version)
	b.AddBytes(d.Cluster[:])
	b.AddUint64(d.Version)
	b.AddBytes(d.Previous[:])
	b.AddUint64(uint64(d.IssuedAt))
	b.AddUint64(uint64(d.ValidUntil))
	d.Params.Append(&b)
	if version == boundsVersion {
		d.Params.Bounds.append(&b)
	}
	b.AddUint16(uint16(len(d.Nodes)))
	extension := d.extension()
	for i := range d.Nodes {
		d.Nodes[i].withExtension(extension).Append(&b)
		clear(extension)
	}
	b.AddUint16(uint16(len(d.Swarms)))
	for i := range d.Swarms {
		s := &d.Swarms[i]
		s.Append(&b)
	}
	b.AddUint16(uint16(len(d.Slots)))
	for _, r := range d.Slots {
		b.AddUint16(uint16(r.First))
		b.AddUint16(uint16(r.Last))
		b.AddUint32(uint32(r.Swarm))
		b.AddUint64(r.Config)
	}
	if d.Moving != nil || d.LastSwarm != 0 { // omitted otherwise, as signed directories have it
		b.AddUint32(uint32(d.LastSwarm))
		if d.Moving != nil {
			d.Moving.Append(&b)
		}
	}
	out, err := b.Bytes()
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, "encode directory", err)
	}
	if len(out) > MaxSize {
		return nil, fault.New(fault.Invalid, "encode directory", "has %d bytes, want at most %d",
			len(out), MaxSize)
	}
	return out, nil
}

// Append writes the encoding of m to b.
func (m *SlotMove) Append(b *cryptobyte.Builder) {
	b.AddUint64(m.ID)
	b.AddUint64(m.Number)
	b.AddUint16(uint16(m.First))
	b.AddUint16(uint16(m.Last))
	b.AddUint32(uint32(m.From))
	b.AddUint32(uint32(m.To))
	b.AddUint16(m.Behind)
	frozen := uint8(0)
	if m.Frozen {
		frozen = 1
	}
	b.AddUint8(frozen)
}

// Read decodes the output of Append.
func (m *SlotMove) Read(p *cryptobyte.String) bool {
	var frozen uint8
	ok := p.ReadUint64(&m.ID) && p.ReadUint64(&m.Number) && p.ReadUint16((*uint16)(&m.First)) &&
		p.ReadUint16((*uint16)(&m.Last)) && p.ReadUint32((*uint32)(&m.From)) &&
		p.ReadUint32((*uint32)(&m.To)) &&
		p.ReadUint16(&m.Behind) && p.ReadUint8(&frozen) && frozen <= 1
	m.Frozen = frozen == 1
	return ok
}

// Append writes the encoding of s to b.
func (s *Swarm) Append(b *cryptobyte.Builder) {
	b.AddUint32(uint32(s.ID))
	b.AddUint64(s.Config)
	b.AddUint8(uint8(len(s.Replicas)))
	for _, id := range s.Replicas {
		b.AddBytes(id[:])
	}
	b.AddBytes(s.Joining[:])
	b.AddBytes(s.Leaving[:])
}

// Read decodes the output of Append.
func (s *Swarm) Read(p *cryptobyte.String) bool { return s.read(p, false) }

func (s *Swarm) read(p *cryptobyte.String, isFormat1 bool) bool {
	var n uint8
	if !p.ReadUint32((*uint32)(&s.ID)) || !p.ReadUint64(&s.Config) || !p.ReadUint8(&n) || n > MaxReplicas ||
		len(*p) < 32*int(n) {
		return false
	}
	s.Replicas = make([]ident.NodeID, n)
	for i := range s.Replicas {
		p.CopyBytes(s.Replicas[i][:])
	}
	return isFormat1 || p.CopyBytes(s.Joining[:]) && p.CopyBytes(s.Leaving[:])
}

// Append writes p without its Bounds, which are not set at bootstrap.
func (p *Params) Append(b *cryptobyte.Builder) {
	b.AddUint8(p.StampDifficulty)
	b.AddUint64(p.QuotaBytes)
	b.AddUint16(p.CircuitsPerConn)
	b.AddUint64(p.MaxFileBytes)
}

// Read decodes the output of Append.
func (p *Params) Read(s *cryptobyte.String) bool {
	return s.ReadUint8(&p.StampDifficulty) && s.ReadUint64(&p.QuotaBytes) &&
		s.ReadUint16(&p.CircuitsPerConn) && s.ReadUint64(&p.MaxFileBytes)
}

// Append writes the encoding of n to b.
func (n *Node) Append(b *cryptobyte.Builder) {
	b.AddBytes(n.Key[:])
	b.AddUint8(uint8(n.Roles))
	b.AddUint8(uint8(n.State))
	b.AddUint32(n.Incarnation)
	b.AddUint16(n.Weight)
	addString8(b, n.PeerAddr)
	b.AddUint8(uint8(len(n.ClientAddrs)))
	for _, a := range n.ClientAddrs {
		addString8(b, a)
	}
	addString8(b, n.Zone)
	addString8(b, n.Operator)
	b.AddUint8(uint8(len(n.OnionKeys)))
	for i := range n.OnionKeys {
		b.AddUint32(n.OnionKeys[i].Period)
		b.AddBytes(n.OnionKeys[i].Key[:])
	}
	b.AddUint16(uint16(len(n.Rebuilt)))
	for _, r := range n.Rebuilt {
		b.AddUint32(uint32(r.Group))
		b.AddUint16(r.Times)
	}
}

// Read decodes the output of Append and validates it with Check. The ID is derived from the key.
func (n *Node) Read(s *cryptobyte.String) bool { return n.read(s, false) }

func (n *Node) read(s *cryptobyte.String, isFormat1 bool) bool {
	var roles, state, keys uint8
	if !s.CopyBytes(n.Key[:]) || !s.ReadUint8(&roles) || !s.ReadUint8(&state) ||
		!s.ReadUint32(&n.Incarnation) || !s.ReadUint16(&n.Weight) ||
		!readString(s, &n.PeerAddr, MaxAddr) || !readStrings(s, &n.ClientAddrs, MaxClientAddrs, MaxAddr) ||
		!readString(s, &n.Zone, MaxLabel) || !readString(s, &n.Operator, MaxLabel) || !s.ReadUint8(&keys) ||
		keys > MaxOnionKeys ||
		len(*s) < int(keys)*(4+OnionKeySize) {
		return false
	}
	n.ID, n.Roles, n.State = ident.NodeIDOf(n.Key[:]), Role(roles), State(state)
	n.OnionKeys = make([]OnionKey, keys)
	for i := range n.OnionKeys {
		s.ReadUint32(&n.OnionKeys[i].Period)
		s.CopyBytes(n.OnionKeys[i].Key[:])
	}
	var rebuilt uint16
	if !isFormat1 && !s.ReadUint16(&rebuilt) || rebuilt > MaxRebuilt {
		return false
	}
	for range rebuilt {
		var r Rebuilt
		if !s.ReadUint32((*uint32)(&r.Group)) || !s.ReadUint16(&r.Times) {
			return false
		}
		n.Rebuilt = append(n.Rebuilt, r)
	}
	return n.Check() == nil
}

// Decode reads an encoded directory. It checks the format and its limits, not the signatures: see
// ClusterFile.Verify. Errors: Invalid (with fault.ErrNewer for a later format).
func Decode(body []byte) (*Directory, error) { return decode(body, false) }

func decode(body []byte, isFormat1 bool) (*Directory, error) {
	bad := func(what string) (*Directory, error) {
		return nil, fault.New(fault.Invalid, "decode directory", "%s", what)
	}
	if len(body) > MaxSize {
		return bad("is too large")
	}
	s := cryptobyte.String(body)
	d := new(Directory)
	var version uint8
	var issued, until uint64
	var nodes, swarms, slots uint16
	if s.ReadUint8(&version) && version > boundsVersion {
		return nil, fault.Newer("decode directory", int(version), boundsVersion)
	}
	if version < FormatVersion && !isFormat1 {
		return bad("has an unknown version")
	}
	ok := s.CopyBytes(d.Cluster[:]) && s.ReadUint64(&d.Version) && s.CopyBytes(d.Previous[:]) &&
		s.ReadUint64(&issued) && s.ReadUint64(&until) && issued <= 1<<62 && until <= 1<<62 && d.Params.Read(&s)
	if version == boundsVersion {
		ok = ok && d.Params.Bounds.read(&s) && d.Params.Bounds != Bounds{}
	}
	if !ok || !s.ReadUint16(&nodes) || nodes > MaxNodes {
		return bad("ends in its header, or has a time out of range")
	}
	d.IssuedAt, d.ValidUntil = unixms.Time(issued), unixms.Time(until)
	for range nodes {
		var n Node
		if !n.read(&s, isFormat1) {
			return bad("has a malformed node")
		}
		d.Nodes = append(d.Nodes, n)
	}
	if !d.takeExtension() {
		return bad("has options in a node other than the first")
	}
	if !s.ReadUint16(&swarms) || swarms > MaxSwarms {
		return bad("has a malformed list of swarms")
	}
	for range swarms {
		var w Swarm
		if !w.read(&s, isFormat1) {
			return bad("has a malformed swarm")
		}
		d.Swarms = append(d.Swarms, w)
	}
	if !s.ReadUint16(&slots) || slots > ident.SlotCount {
		return bad("has a malformed slot table")
	}
	for range slots {
		var r SlotRange
		if !s.ReadUint16((*uint16)(&r.First)) || !s.ReadUint16((*uint16)(&r.Last)) ||
			!s.ReadUint32((*uint32)(&r.Swarm)) || !s.ReadUint64(&r.Config) {
			return bad("has a malformed slot range")
		}
		d.Slots = append(d.Slots, r)
	}
	if !s.Empty() {
		if !s.ReadUint32((*uint32)(&d.LastSwarm)) {
			return bad("ends in the number of its last swarm")
		}
		if !s.Empty() {
			if d.Moving = new(SlotMove); !d.Moving.Read(&s) || !s.Empty() {
				return bad("has a malformed move of slots, or bytes after its end")
			}
		} else if d.LastSwarm == 0 {
			return bad("has bytes after its end")
		}
	}
	return d, d.check()
}

func addString8(b *cryptobyte.Builder, s string) {
	b.AddUint8LengthPrefixed(func(b *cryptobyte.Builder) { b.AddBytes([]byte(s)) })
}

func readString(s *cryptobyte.String, dst *string, limit int) bool {
	var v cryptobyte.String
	if !s.ReadUint8LengthPrefixed(&v) || len(v) > limit {
		return false
	}
	*dst = string(v)
	return true
}

func readStrings(s *cryptobyte.String, dst *[]string, count, limit int) bool {
	var n uint8
	if !s.ReadUint8(&n) || int(n) > count {
		return false
	}
	*dst = make([]string, n)
	for i := range *dst {
		if !readString(s, &(*dst)[i], limit) || (*dst)[i] == "" {
			return false
		}
	}
	return true
}
