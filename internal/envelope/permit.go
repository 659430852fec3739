package envelope

import (
	"crypto/ed25519"
	"slices"

	"golang.org/x/crypto/cryptobyte"
)

// LabelPermit begins the bytes that a Permit signs.
const LabelPermit = "starling/v1/permit\x00"

// MaxReplaces bounds Permit.Replaces.
const MaxReplaces = 64

// Permit is the mailbox key's lasting signature over one genesis or recover. Devices do not keep the mailbox
// key, and the signature of a request expires in minutes; with a permit they can repeat the change on a
// cluster that was restored from an older backup.
type Permit struct {
	// Replaces lists the authorities that preceded the change. A permit is void once the mailbox has another
	// one, so it can never undo a later change.
	Replaces  [][32]byte
	Signature [64]byte
}

// PermitBytes returns the bytes that the permit in r signs: all of r except the signature itself and the
// fields that depend on the moment of storing, IfHead and Admission.
func (r *Request) PermitBytes() []byte {
	fixed := *r
	fixed.Ops = slices.Clone(r.Ops)
	for i, op := range fixed.Ops {
		switch op := op.(type) {
		case Store:
			op.IfHead, op.Admission = nil, nil
			fixed.Ops[i] = op
		case SetAuthority:
			if op.Permit != nil {
				op.Permit = &Permit{Replaces: op.Permit.Replaces}
			}
			fixed.Ops[i] = op
		}
	}
	return append([]byte(LabelPermit), fixed.Encode()...)
}

// Verify reports whether the key of r's mailbox issued p for r.
func (p *Permit) Verify(r *Request) bool {
	return ed25519.Verify(r.Mailbox[:], r.PermitBytes(), p.Signature[:])
}

// HasPermit reports whether r carries a Permit.
func (r *Request) HasPermit() bool {
	return slices.ContainsFunc(r.Ops, func(op Op) bool {
		change, ok := op.(SetAuthority)
		return ok && change.Permit != nil
	})
}

func (p *Permit) encode(b *cryptobyte.Builder) {
	b.AddUint8(uint8(len(p.Replaces)))
	for _, key := range p.Replaces {
		b.AddBytes(key[:])
	}
	b.AddBytes(p.Signature[:])
}

func (p *Permit) decode(s *cryptobyte.String) bool {
	var n uint8
	if !s.ReadUint8(&n) || n > MaxReplaces {
		return false
	}
	for range n {
		var key [32]byte
		if !s.CopyBytes(key[:]) {
			return false
		}
		p.Replaces = append(p.Replaces, key)
	}
	return s.CopyBytes(p.Signature[:])
}
