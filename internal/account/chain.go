package account

import (
	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// LoggedCert is a certificate with its sequence number in the mailbox.
type LoggedCert struct {
	Seq  envelope.Seq
	Cert *Cert
}

// day returns the first day of the certificate's generation, clamped to within a day of when the nodes stored
// it. The sequence number encodes that time, except in mailboxes of early versions.
func (l LoggedCert) day() uint32 {
	day, stored := l.Cert.Day(), uint32(min(l.Seq, maxTimeMS)/dayMS)
	if stored < 10_000 { // before 1997: not a timestamp
		return day
	}
	return min(max(day, stored-1), stored+1)
}

// OpenCerts unwraps the envelopes of an account's certs namespace. It skips entries that are not certificates of
// the account, which any past holder of the authority may have stored.
func OpenCerts(id ident.AccountID, envs []envelope.Envelope) []LoggedCert {
	var out []LoggedCert
	for _, e := range envs {
		b, err := unwrapRecord(id, envelope.Certs, e.Key, e.Body)
		if err != nil {
			continue
		}
		if c, err := DecodeCert(b); err == nil && c.Account == id {
			out = append(out, LoggedCert{Seq: e.Seq, Cert: c})
		}
	}
	return out
}

// Chain is a verified sequence of certificates from a genesis or recover to the head. It is immutable.
type Chain struct{ certs []*Cert }

// maxChain is the capacity of a certificate log. No true chain is longer.
const maxChain = 4096

// VerifyChain verifies certificates in order: the first must be signed by the root, and each other must extend
// its predecessor. Errors: Corrupt.
func VerifyChain(id ident.AccountID, certs []*Cert) (*Chain, error) {
	if len(certs) == 0 {
		return nil, fault.New(fault.Corrupt, "verify certificates", "there are none")
	}
	if certs[0].Account != id || !certs[0].begins() {
		return nil, fault.New(fault.Corrupt, "verify certificates",
			"generation %d is not signed by the account", certs[0].G)
	}
	for i, c := range certs[1:] {
		if err := extends(certs[i], c); err != nil {
			return nil, err
		}
	}
	return &Chain{certs: append([]*Cert(nil), certs...)}, nil
}

// extends verifies that next follows prev directly.
func extends(prev, next *Cert) error {
	bad := func(why string) error {
		return fault.New(fault.Corrupt, "verify certificates", "generation %d does not follow %d: %s",
			next.G, prev.G, why)
	}
	switch {
	case next.Account != prev.Account:
		return bad("another account")
	case prev.G == 1<<32-1 || next.G != prev.G+1:
		return bad("not the next generation")
	case next.Prev != prev.Hash():
		return bad("it names another predecessor")
	case next.sigPrev != nil && !next.signedBy(prev.Ask, next.sigPrev):
		return bad("wrong signature of the generation before")
	case next.sigRoot != nil && !next.rootOK():
		return bad("wrong signature of the root")
	}
	return nil
}

// ChainOfLog finds the chain in a certificate log, oldest entry first. The chain begins at the first genesis or
// recover, grows with each certificate that extends it, and restarts at a recover of a higher generation. Other
// entries are skipped. Errors: NotFound (there is no chain).
func ChainOfLog(id ident.AccountID, log []LoggedCert) (*Chain, error) {
	chains, _ := Log{}.Follow(id, log)
	c := chains.Last()
	if c == nil {
		return nil, fault.New(fault.NotFound, "verify certificates",
			"no such account: no certificate is signed by it")
	}
	return c, nil
}

// follow returns the chain after the next certificate of a log, or c and false if the certificate is skipped. c
// may be nil.
func (c *Chain) follow(next *Cert) (*Chain, bool) {
	switch {
	case c == nil && next.begins(), c != nil && next.Kind == CertRecover && next.G > c.G() && next.begins():
		return &Chain{certs: []*Cert{next}}, true
	case c != nil && next.Kind == CertRotate && extends(c.Head(), next) == nil:
		return &Chain{certs: append(c.Certs(), next)}, true
	}
	return c, false
}

// Account returns the chain's account.
func (c *Chain) Account() ident.AccountID { return c.certs[0].Account }

// First returns the genesis or recover with which the chain begins.
func (c *Chain) First() *Cert { return c.certs[0] }

// Head returns the newest certificate.
func (c *Chain) Head() *Cert { return c.certs[len(c.certs)-1] }

// G returns the newest generation.
func (c *Chain) G() ident.Generation { return c.Head().G }

// Certs returns the certificates, oldest first.
func (c *Chain) Certs() []*Cert { return append([]*Cert(nil), c.certs...) }

// Cert returns the certificate of generation g, if the chain holds it.
func (c *Chain) Cert(g ident.Generation) (*Cert, bool) {
	first := c.certs[0].G
	if g < first || g > c.G() {
		return nil, false
	}
	return c.certs[g-first], true
}

// ForksFrom reports whether the chains have different certificates of one generation.
func (c *Chain) ForksFrom(other *Chain) bool {
	for _, cert := range other.certs {
		if _, known := c.Cert(cert.G); known && !c.Holds(cert) {
			return true
		}
	}
	return false
}

// Holds reports whether d is one of the chain's certificates.
func (c *Chain) Holds(d *Cert) bool {
	e, ok := c.Cert(d.G)
	return ok && e.Hash() == d.Hash()
}

// EventKind classifies a change to an account's chain for the user.
type EventKind uint8

const (
	EventRotated   EventKind = 1 // a device was linked or revoked, or a rotation was due: not shown
	EventRecovered EventKind = 2 // the account was restored from its phrase: trust drops until verified again
	EventDeleted   EventKind = 3 // its owner deleted the account
)

// Event is one change of a chain.
type Event struct {
	Kind EventKind
	G    ident.Generation
	At   unixms.Time // according to the certificate
}

// fromLastGap drops the certificates before the last recover that skips generations, as one after a restore of
// the cluster does.
func fromLastGap(certs []*Cert) []*Cert {
	for i := len(certs) - 1; i > 0; i-- {
		if certs[i].Kind == CertRecover && certs[i].G > certs[i-1].G+1 {
			return certs[i:]
		}
	}
	return certs
}

// Extend returns c extended by certs, and the resulting events. certs may begin anywhere up to the successor of
// c's head, or with a recover that is later than c's start. Certificates that c already holds are skipped, and a fork from c is
// refused as fault.Corrupt. c is not modified.
func (c *Chain) Extend(certs []*Cert) (*Chain, []Event, error) {
	head := c.Head()
	for i, cert := range certs {
		if cert.Hash() == head.Hash() {
			certs = certs[i+1:]
			break
		}
	}
	for len(certs) > 0 && c.Holds(certs[0]) {
		certs = certs[1:]
	}
	if len(certs) == 0 {
		return c, nil, nil
	}
	certs = fromLastGap(certs)
	if certs[0].G == head.G+1 && extends(head, certs[0]) == nil {
		all := append(c.Certs(), certs...)
		if n := len((&Chain{certs: all}).trim().certs); n > maxChain {
			return nil, nil, fault.New(fault.Corrupt, "extend certificates", "chain of %d, want at most %d", n,
				maxChain)
		}
		next, err := VerifyChain(c.Account(), all)
		if err != nil {
			return nil, nil, err
		}
		return next.trim(), eventsOf(certs), nil
	}
	// Not a continuation: only a recovery may restart the chain. It need not name or exceed the head, because the
	// phrase outranks any holder of ask_g.
	start := certs[0]
	if start.Kind != CertRecover || start.G <= c.First().G || start.Created < c.First().Created && !start.isMark() {
		return nil, nil, fault.New(fault.Corrupt, "extend certificates",
			"generation %d does not follow the pinned %d", certs[0].G, head.G)
	}
	next, err := VerifyChain(c.Account(), certs)
	if err != nil {
		return nil, nil, err
	}
	return next.trim(), eventsOf(certs), nil
}

// trim drops the certificates before the newest one that can begin a chain.
func (c *Chain) trim() *Chain {
	for i := len(c.certs) - 1; i > 0; i-- {
		if c.certs[i].Kind == CertRecover {
			return &Chain{certs: c.certs[i:]}
		}
	}
	return c
}

// Event returns the change that the certificate makes.
func (c *Cert) Event() Event {
	kind := EventRotated
	if c.isMark() {
		kind = EventDeleted
	} else if c.Kind == CertRecover {
		kind = EventRecovered
	}
	return Event{Kind: kind, G: c.G, At: c.Created}
}

func eventsOf(certs []*Cert) (out []Event) {
	for _, c := range certs {
		out = append(out, c.Event())
	}
	return out
}

// MaxLinks is the maximum number of certificates in a message or copy.
const MaxLinks = 16

func addCerts(b *cryptobyte.Builder, certs []*Cert) {
	b.AddUint8(uint8(len(certs)))
	for _, c := range certs {
		b.AddUint16LengthPrefixed(func(b *cryptobyte.Builder) { b.AddBytes(c.raw) })
	}
}

func readCerts(s *cryptobyte.String, most int) ([]*Cert, error) {
	var n uint8
	if !s.ReadUint8(&n) || int(n) > most {
		return nil, fault.New(fault.Invalid, "decode certificates", "%d of them, want at most %d", n, most)
	}
	var out []*Cert
	for range n {
		var b cryptobyte.String
		if !s.ReadUint16LengthPrefixed(&b) {
			return nil, fault.New(fault.Invalid, "decode certificates", "end early")
		}
		c, err := DecodeCert(b)
		if err != nil {
			return nil, err
		}
		out = append(out, c)
	}
	return out, nil
}

// Marshal encodes a chain for storage: version u8 | account 33 | u16 count | certificates.
func (c *Chain) Marshal() []byte {
	var b cryptobyte.Builder
	id := c.Account()
	b.AddUint8(formatVersion)
	b.AddBytes(id[:])
	b.AddUint16(uint16(len(c.certs)))
	for _, cert := range c.certs {
		b.AddUint16LengthPrefixed(func(b *cryptobyte.Builder) { b.AddBytes(cert.raw) })
	}
	return b.BytesOrPanic()
}

// UnmarshalChain decodes the output of Marshal and verifies it again. Errors: Corrupt, Invalid (a certificate is
// malformed).
func UnmarshalChain(p []byte) (*Chain, error) {
	bad := fault.New(fault.Corrupt, "read certificates", "malformed")
	s := cryptobyte.String(p)
	var version uint8
	var id ident.AccountID
	var n uint16
	if !s.ReadUint8(&version) || version != formatVersion || !s.CopyBytes(id[:]) || !s.ReadUint16(&n) || n == 0 {
		return nil, bad
	}
	var certs []*Cert
	for range n {
		var b cryptobyte.String
		if !s.ReadUint16LengthPrefixed(&b) {
			return nil, bad
		}
		c, err := DecodeCert(b)
		if err != nil {
			return nil, err
		}
		certs = append(certs, c)
	}
	if !s.Empty() {
		return nil, bad
	}
	return VerifyChain(id, certs)
}
