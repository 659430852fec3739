package membership

import (
	"bytes"
	"math"
	"unicode/utf8"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/unixms"
)

const (
	formatVersion = 1
	// maxField limits an invitation, keys and a request, in bytes.
	maxField = 4096
)

// Encode returns the term as bytes that sort like terms.
func (t Term) Encode() []byte {
	var b cryptobyte.Builder
	t.add(&b)
	return b.BytesOrPanic()
}

// DecodeTerm parses the output of Term.Encode. It returns the zero Term for other input.
func DecodeTerm(b []byte) Term {
	var t Term
	s := cryptobyte.String(b)
	if !t.read(&s) || !s.Empty() {
		return Term{}
	}
	return t
}

// Encode returns the secret bytes of a record that has been tidied.
func (r Record) Encode() []byte {
	var b cryptobyte.Builder
	b.AddUint8(formatVersion)
	r.Term.add(&b)
	b.AddUint8(uint8(len(r.Offers)))
	for _, o := range r.offers() {
		o.add(&b)
	}
	b.AddUint8(uint8(len(r.Attempts)))
	for _, a := range r.attempts() {
		a.add(&b)
	}
	return b.BytesOrPanic()
}

// Decode parses the output of Record.Encode. Errors: Corrupt.
func Decode(b []byte) (Record, error) {
	var r Record
	s := cryptobyte.String(b)
	if !r.read(&s) || !s.Empty() {
		return Record{}, fault.New(fault.Corrupt, "decode membership record", "malformed")
	}
	return r, nil
}

func (r *Record) read(s *cryptobyte.String) bool {
	var version, n uint8
	if !s.ReadUint8(&version) || version != formatVersion || !r.Term.read(s) || !s.ReadUint8(&n) || n > 2*maxEntries {
		return false
	}
	for range n {
		var o Offer
		if !o.read(s) {
			return false
		}
		r.addOffer(o)
	}
	if !s.ReadUint8(&n) || n > maxEntries {
		return false
	}
	for range n {
		var a Attempt
		if !a.read(s) {
			return false
		}
		r.addAttempt(a)
	}
	return true
}

func (p Position) add(b *cryptobyte.Builder) {
	b.AddUint32(p.Epoch)
	b.AddUint64(p.Joined)
}

func (p *Position) read(s *cryptobyte.String) bool {
	return s.ReadUint32(&p.Epoch) && s.ReadUint64(&p.Joined)
}

func (t Term) add(b *cryptobyte.Builder) {
	t.Position.add(b)
	b.AddUint8(uint8(t.Phase))
	b.AddUint32(uint32(t.Past))
}

func (t *Term) read(s *cryptobyte.String) bool {
	return t.Position.read(s) && s.ReadUint8((*uint8)(&t.Phase)) && t.Phase <= TermDisbanded &&
		s.ReadUint32((*uint32)(&t.Past))
}

func (in Invitation) add(b *cryptobyte.Builder) {
	b.AddBytes(in.ID[:])
	b.AddBytes(in.From[:])
	b.AddUint64(in.Serial)
	b.AddUint64(in.Head)
	b.AddUint32(uint32(in.Generation))
	b.AddUint64(uint64(in.Expires))
	addFlags(b, in.Personal, in.Direct)
	addField(b, in.Secret)
}

func (in *Invitation) read(s *cryptobyte.String) bool {
	return s.CopyBytes(in.ID[:]) && s.CopyBytes(in.From[:]) && s.ReadUint64(&in.Serial) && s.ReadUint64(&in.Head) &&
		s.ReadUint32((*uint32)(&in.Generation)) && readTime(s, &in.Expires) &&
		readFlags(s, &in.Personal, &in.Direct) && readField(s, &in.Secret)
}

func (o Offer) add(b *cryptobyte.Builder) {
	o.Invitation.add(b)
	b.AddUint64(uint64(o.At))
	addFlags(b, o.ByContact, o.ByAdmin, o.Automatic, o.Closed)
}

func (o *Offer) read(s *cryptobyte.String) bool {
	return o.Invitation.read(s) && readTime(s, &o.At) && readFlags(s, &o.ByContact, &o.ByAdmin, &o.Automatic, &o.Closed)
}

func (a Attempt) add(b *cryptobyte.Builder) {
	b.AddBytes(a.ID[:])
	b.AddUint32(a.Number)
	a.Invitation.add(b)
	addField(b, a.Keys)
	b.AddBytes(a.By[:])
	a.After.add(b)
	b.AddUint64(uint64(a.Removal))
	b.AddUint64(uint64(a.Touched))
	b.AddUint64(a.Granted)
	b.AddUint32(uint32(a.Request.Generation))
	addField(b, a.Request.Body)
	addFlags(b, a.NeedsAdmin, a.Request.Stored, a.Canceled, a.Withdrawn, a.Refused, a.Left, a.Closed)
	addField(b, []byte(a.Delay))
	addField(b, []byte(a.Failure))
}

func (a *Attempt) read(s *cryptobyte.String) bool {
	return s.CopyBytes(a.ID[:]) && s.ReadUint32(&a.Number) && a.Invitation.read(s) && readField(s, &a.Keys) &&
		s.CopyBytes(a.By[:]) && a.After.read(s) && readTime(s, &a.Removal) && readTime(s, &a.Touched) &&
		s.ReadUint64(&a.Granted) && s.ReadUint32((*uint32)(&a.Request.Generation)) && readField(s, &a.Request.Body) &&
		readFlags(s, &a.NeedsAdmin, &a.Request.Stored, &a.Canceled, &a.Withdrawn, &a.Refused, &a.Left, &a.Closed) &&
		readCause(s, &a.Delay) && readCause(s, &a.Failure)
}

// addFlags adds one byte, whose lowest bit is the first flag.
func addFlags(b *cryptobyte.Builder, flags ...bool) {
	var bits uint8
	for i, set := range flags {
		if set {
			bits |= 1 << i
		}
	}
	b.AddUint8(bits)
}

func readFlags(s *cryptobyte.String, flags ...*bool) bool {
	var bits uint8
	if !s.ReadUint8(&bits) || bits>>len(flags) != 0 {
		return false
	}
	for i, flag := range flags {
		*flag = bits&(1<<i) != 0
	}
	return true
}

func addField(b *cryptobyte.Builder, field []byte) {
	b.AddUint16LengthPrefixed(func(b *cryptobyte.Builder) { b.AddBytes(field) })
}

// readField reads an empty field as nil.
func readField(s *cryptobyte.String, out *[]byte) bool {
	var field cryptobyte.String
	if !s.ReadUint16LengthPrefixed(&field) || len(field) > maxField {
		return false
	}
	if len(field) > 0 {
		*out = bytes.Clone(field)
	}
	return true
}

func readCause(s *cryptobyte.String, out *string) bool {
	var text []byte
	if !readField(s, &text) || len(text) > maxCause || !utf8.Valid(text) {
		return false
	}
	*out = string(text)
	return true
}

func readTime(s *cryptobyte.String, out *unixms.Time) bool {
	var ms uint64
	if !s.ReadUint64(&ms) || ms > math.MaxInt64 {
		return false
	}
	*out = unixms.Time(ms)
	return true
}
