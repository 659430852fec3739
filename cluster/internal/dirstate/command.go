package dirstate

import (
	"crypto/ed25519"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/unixms"
)

// commandVersion is the first byte of every command and descriptor. Decoding rejects any other.
const commandVersion = 1

const labelDescriptor = "starling/v1/node-descriptor\x00"

// MaxCommand is the size in bytes of the largest command: a Register with all its onion keys and addresses.
const MaxCommand = 32 << 10

// maxTime bounds the times in commands so that sums never overflow.
const maxTime = 1 << 47

type commandKind uint8

const (
	kindFound       commandKind = 1
	kindRegister    commandKind = 2
	kindSign        commandKind = 3
	kindReissue     commandKind = 4
	kindOperate     commandKind = 6 // 5 is retired: it set parameters
	kindReport      commandKind = 7
	kindAbsent      commandKind = 8
	kindSlots       commandKind = 9
	kindThaw        commandKind = 10
	kindEnroll      commandKind = 11 // roster.go
	kindAmend       commandKind = 12 // charters.go
	kindLoss        commandKind = 13 // loss.go
	kindOperateLong commandKind = 14 // an Operate whose order has more than 255 bytes
	kindExpired     commandKind = 15 // expired.go
	kindAppoint     commandKind = 64 // signers.go
	kindRecover     commandKind = 65 // recover.go
)

// Command is one of Found, Register, Sign, Reissue, Operate, Report, Absent, SlotReport, Thaw, Enroll,
// Amend, Loss, Expired, Appoint and Recover.
type Command interface {
	kind() commandKind
	body(b *cryptobyte.Builder)
}

// Found is the first command of a cluster, proposed by the first leader. It sets the number of founding nodes
// and the swarms to create once they have registered. A second Found changes nothing.
type Found struct {
	Now         unixms.Time // the leader's
	Expect      uint16      // nodes that found the cluster
	Swarms      uint16      // number of initial swarms
	Replication uint8       // replicas of each
	Params      directory.Params
}

// Register adds a node to the directory or updates its entry.
type Register struct {
	Now unixms.Time
	// HMAC that shows knowledge of the cluster secret; needed for a node that is not listed yet
	Proof      [32]byte
	Descriptor []byte   // an encoded Descriptor
	Signature  [64]byte // by the node's key, over label and Descriptor
	// admits a node that did not found the cluster; may be nil
	Ticket *TicketProof
	// of a founder, from CertifyFounder; may be empty
	Certificate []byte
}

// Sign carries one member's signature over the directory of a version.
type Sign struct {
	Version uint64
	Digest  [32]byte
	Signer  uint8 // index in the set that signs the version
	Sig     [64]byte
}

// Reissue creates a new version with no other change, to renew the directory's validity.
type Reissue struct{ Now unixms.Time }

func (*Found) kind() commandKind    { return kindFound }
func (*Register) kind() commandKind { return kindRegister }
func (*Sign) kind() commandKind     { return kindSign }
func (*Reissue) kind() commandKind  { return kindReissue }

func (c *Found) body(b *cryptobyte.Builder) {
	b.AddUint64(uint64(c.Now))
	b.AddUint16(c.Expect)
	b.AddUint16(c.Swarms)
	b.AddUint8(c.Replication)
	c.Params.Append(b)
	if c.Params.Options != (directory.Options{}) {
		c.Params.Options.Append(b)
	}
}

func (c *Register) body(b *cryptobyte.Builder) {
	b.AddUint64(uint64(c.Now))
	b.AddBytes(c.Proof[:])
	b.AddUint24LengthPrefixed(func(b *cryptobyte.Builder) { b.AddBytes(c.Descriptor) })
	b.AddBytes(c.Signature[:])
	b.AddUint8LengthPrefixed(func(b *cryptobyte.Builder) {
		if c.Ticket != nil {
			b.AddBytes(c.Ticket.Key[:])
			b.AddBytes(c.Ticket.Signature[:])
		}
	})
	b.AddBytes(c.Certificate)
}

func (c *Sign) body(b *cryptobyte.Builder) {
	b.AddUint64(c.Version)
	b.AddBytes(c.Digest[:])
	b.AddUint8(c.Signer)
	b.AddBytes(c.Sig[:])
}

func (c *Reissue) body(b *cryptobyte.Builder) { b.AddUint64(uint64(c.Now)) }

// MadeAt returns the leader's timestamp on c, or 0 if it has none.
func MadeAt(c Command) unixms.Time {
	switch c := c.(type) {
	case *Found:
		return c.Now
	case *Register:
		return c.Now
	case *Reissue:
		return c.Now
	case *Operate:
		return c.Now
	case *Expired:
		return c.Now
	case *Loss:
		return c.Now
	case *Enroll:
		return c.Now
	}
	return 0
}

// Encode returns version u8 | kind u8 | body.
func Encode(c Command) []byte {
	var b cryptobyte.Builder
	b.AddUint8(commandVersion)
	b.AddUint8(uint8(c.kind()))
	c.body(&b)
	return b.BytesOrPanic()
}

// Decode decodes the output of Encode. Byte fields alias p. Errors: Invalid.
func Decode(p []byte) (Command, error) {
	bad := func(format string, args ...any) (Command, error) {
		return nil, fault.New(fault.Invalid, "decode directory command", format, args...)
	}
	if len(p) > MaxCommand {
		return bad("has %d bytes, want at most %d", len(p), MaxCommand)
	}
	s := cryptobyte.String(p)
	var version, kind uint8
	if !s.ReadUint8(&version) || version != commandVersion || !s.ReadUint8(&kind) {
		return bad("has an unknown version")
	}
	var c Command
	ok := false
	switch commandKind(kind) {
	case kindFound:
		f := new(Found)
		ok = readTime(&s, &f.Now) && s.ReadUint16(&f.Expect) && s.ReadUint16(&f.Swarms) &&
			s.ReadUint8(&f.Replication) && f.Params.Read(&s) && (s.Empty() || f.Params.Options.Read(&s))
		c = f
	case kindRegister:
		r := new(Register)
		ok = r.read(&s)
		c = r
	case kindSign:
		g := new(Sign)
		ok = s.ReadUint64(&g.Version) && s.CopyBytes(g.Digest[:]) && s.ReadUint8(&g.Signer) &&
			s.CopyBytes(g.Sig[:])
		c = g
	case kindReissue:
		r := new(Reissue)
		ok = readTime(&s, &r.Now)
		c = r
	case kindAppoint:
		a := new(Appoint)
		ok = a.Set.Read(&s)
		c = a
	case kindAmend:
		a := new(Amend)
		ok = a.Charter.Read(&s)
		c = a
	case kindRecover:
		r := new(Recover)
		ok = r.read(&s)
		c = r
	case kindOperate, kindOperateLong:
		o := new(Operate)
		ok = o.read(&s, commandKind(kind))
		c = o
	case kindReport:
		r := new(Report)
		ok = r.read(&s)
		c = r
	case kindLoss:
		l := new(Loss)
		ok = l.read(&s)
		c = l
	case kindExpired:
		e := new(Expired)
		ok = readTime(&s, &e.Now) && e.Order.Read(&s)
		c = e
	case kindSlots:
		r := new(SlotReport)
		ok = r.read(&s)
		c = r
	case kindEnroll:
		e := new(Enroll)
		ok = readTime(&s, &e.Now) && s.ReadBytes(&e.Change, len(s))
		c = e
	case kindThaw:
		t := new(Thaw)
		ok = s.ReadUint64(&t.Number)
		c = t
	case kindAbsent:
		a := new(Absent)
		ok = a.read(&s)
		c = a
	default:
		return bad("kind %d is unknown", kind)
	}
	if !ok || !s.Empty() {
		return bad("kind %d is malformed", kind)
	}
	return c, nil
}

func (c *Register) read(s *cryptobyte.String) bool {
	var d, ticket cryptobyte.String
	if !readTime(s, &c.Now) || !s.CopyBytes(c.Proof[:]) || !s.ReadUint24LengthPrefixed(&d) ||
		!s.CopyBytes(c.Signature[:]) || !s.ReadUint8LengthPrefixed(&ticket) {
		return false
	}
	c.Descriptor = d
	if !s.Empty() {
		s.ReadBytes(&c.Certificate, len(*s))
	}
	if ticket.Empty() {
		return true
	}
	c.Ticket = new(TicketProof)
	return ticket.CopyBytes(c.Ticket.Key[:]) && ticket.CopyBytes(c.Ticket.Signature[:]) && ticket.Empty()
}

func readTime(s *cryptobyte.String, t *unixms.Time) bool {
	var v uint64
	if !s.ReadUint64(&v) || v > maxTime {
		return false
	}
	*t = unixms.Time(v)
	return true
}

// Descriptor is a node's own directory entry for one cluster. The descriptor with the highest serial applies.
type Descriptor struct {
	Cluster ident.ClusterID
	Serial  uint64
	Node    directory.Node // State is always Alive: the directory sets the real state
}

// Encode returns version u8 | cluster 32 | serial u64 | node.
func (d *Descriptor) Encode() []byte {
	var b cryptobyte.Builder
	b.AddUint8(commandVersion)
	b.AddBytes(d.Cluster[:])
	b.AddUint64(d.Serial)
	d.Node.Append(&b)
	return b.BytesOrPanic()
}

// DecodeDescriptor decodes the output of Descriptor.Encode. Errors: Invalid.
func DecodeDescriptor(p []byte) (*Descriptor, error) {
	s := cryptobyte.String(p)
	var version uint8
	d := new(Descriptor)
	if !s.ReadUint8(&version) || version != commandVersion || !s.CopyBytes(d.Cluster[:]) ||
		!s.ReadUint64(&d.Serial) ||
		!d.Node.Read(&s) || !s.Empty() || d.Node.State != directory.Alive {
		return nil, fault.New(fault.Invalid, "decode node descriptor", "is malformed")
	}
	return d, nil
}

// NewRegister returns the signed command for a descriptor.
func NewRegister(key private.SigningKey, proof [32]byte, d *Descriptor) *Register {
	r := &Register{Proof: proof, Descriptor: d.Encode()}
	r.Signature = key.Sign(append([]byte(labelDescriptor), r.Descriptor...))
	return r
}

// Open returns the descriptor inside r if the node that it names signed it. Errors: Invalid, Unauthenticated.
func (r *Register) Open() (*Descriptor, error) {
	d, err := DecodeDescriptor(r.Descriptor)
	if err != nil {
		return nil, err
	}
	if !ed25519.Verify(d.Node.Key[:], append([]byte(labelDescriptor), r.Descriptor...), r.Signature[:]) {
		return nil, fault.New(fault.Unauthenticated, "register node "+d.Node.ID.Short(),
			"descriptor is not signed by the node")
	}
	return d, nil
}
