package directory

import (
	"bytes"
	"crypto/sha256"
	"maps"
	"slices"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

const labelAnnex = "starling/v1/directory-annex\x00"

// MaxAnnex is the size in bytes of the largest encoded Annex.
const MaxAnnex = 1 << 20

// The types of an annex's sections.
const sectionConfirmed uint16 = 1

// Annex is the extensible part of a directory. The directory holds only its digest, so the signatures cover it, and
// clients can verify them without it. A new field gets a section of its own, which earlier releases skip.
type Annex struct {
	// Confirmed has the nodes whose labels an admin has confirmed.
	Confirmed map[ident.NodeID]Declaration
}

// Declaration holds the labels in the configuration of a confirmed node. They have no effect.
type Declaration struct {
	Labels
	Unreviewed bool // no admin has confirmed the node since it declared them
}

// Encode returns the sections that are not empty, each as type u16 | bytes[u24].
func (a *Annex) Encode() []byte {
	if len(a.Confirmed) == 0 {
		return nil
	}
	nodes := slices.SortedFunc(maps.Keys(a.Confirmed), func(a, b ident.NodeID) int { return bytes.Compare(a[:], b[:]) })
	var b cryptobyte.Builder
	b.AddUint16(sectionConfirmed)
	b.AddUint24LengthPrefixed(func(b *cryptobyte.Builder) {
		for _, id := range nodes {
			d := a.Confirmed[id]
			b.AddBytes(id[:])
			d.Append(b)
			if d.Unreviewed {
				b.AddUint8(1)
			} else {
				b.AddUint8(0)
			}
		}
	})
	return b.BytesOrPanic()
}

// DecodeAnnex decodes the output of Annex.Encode. Errors: Invalid.
func DecodeAnnex(b []byte) (a Annex, err error) {
	in := cryptobyte.String(b)
	for last := uint16(0); !in.Empty(); {
		var kind uint16
		var section cryptobyte.String
		ok := in.ReadUint16(&kind) && kind > last && in.ReadUint24LengthPrefixed(&section)
		if ok && kind == sectionConfirmed {
			ok = a.readConfirmed(section)
		}
		if !ok {
			return Annex{}, fault.New(fault.Invalid, "decode directory", "section %d of its annex is malformed", kind)
		}
		last = kind
	}
	return a, nil
}

func (a *Annex) readConfirmed(in cryptobyte.String) bool {
	a.Confirmed = make(map[ident.NodeID]Declaration)
	for !in.Empty() && len(a.Confirmed) < MaxNodes {
		var id ident.NodeID
		var d Declaration
		var unreviewed uint8
		if !in.CopyBytes(id[:]) || !d.Read(&in) || !in.ReadUint8(&unreviewed) || unreviewed > 1 {
			return false
		}
		d.Unreviewed = unreviewed == 1
		a.Confirmed[id] = d
	}
	return in.Empty()
}

// AnnexDigest returns the digest of an encoded annex, or zero if it is empty.
func AnnexDigest(annex []byte) [32]byte {
	if len(annex) == 0 {
		return [32]byte{}
	}
	return sha256.Sum256(append([]byte(labelAnnex), annex...))
}

// Declared returns the labels in a node's own configuration.
func (d *Directory) Declared(n *Node) Labels {
	if declared, ok := d.Annex.Confirmed[n.ID]; ok {
		return declared.Labels
	}
	return n.Labels()
}
