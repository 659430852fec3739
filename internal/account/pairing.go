package account

import (
	"io"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/text/pasted"
)

const pairingPrefix = "starling:device/"

// A Pairing is a link that a device of an account shows to a new one, which suits a new device with a camera
// (docs/internals/formats/envelopes.md, section 6.2). The new device takes the seed of its Invite from it, so the other
// finds the offer without being told the Invite. Anyone who sees the link can make an offer too, so the user compares
// Invite.Code on both screens.
type Pairing struct {
	Cluster directory.Link
	seed    [16]byte
}

// NewPairing returns a pairing with a new seed. Errors: Internal (rng failed).
func NewPairing(rng io.Reader, cluster directory.Link) (*Pairing, error) {
	p := &Pairing{Cluster: cluster}
	if err := readRandom(rng, p.seed[:]); err != nil {
		return nil, fault.Wrap(fault.Internal, "create device link", err)
	}
	return p, nil
}

// Text returns the link.
func (p *Pairing) Text() string {
	var b cryptobyte.Builder
	b.AddUint8(formatVersion)
	b.AddBytes(p.seed[:])
	p.Cluster.Append(&b)
	return directory.LinkText(pairingPrefix, b.BytesOrPanic())
}

// IsPairing reports whether s claims to be the text of a Pairing.
func IsPairing(s string) bool {
	_, ok := pasted.CutPrefix(s, pairingPrefix)
	return ok
}

// ParsePairing reads the output of Text, also as it is copied out of a message. Errors: Invalid.
func ParsePairing(s string) (*Pairing, error) {
	const op = "read device link"
	in, err := directory.LinkBody(op, pairingPrefix, s)
	if err != nil {
		return nil, err
	}
	p := new(Pairing)
	var version uint8
	if in.ReadUint8(&version) && version > formatVersion {
		return nil, fault.Newer(op, int(version), formatVersion)
	}
	if version != formatVersion || !in.CopyBytes(p.seed[:]) || !p.Cluster.Read(&in) || !in.Empty() {
		return nil, fault.New(fault.Invalid, op, "is malformed").Because(reason.BrokenLink)
	}
	return p, nil
}

// Blank returns an invitation that leads to the pairing's mailbox and matches no offer.
func (p *Pairing) Blank() Invite { return Invite{cluster: [4]byte(p.Cluster.ID[:4]), seed: p.seed} }

// OpenOffer opens the offer in the pairing's mailbox, and returns the invitation of the device that made it.
// Errors: Corrupt.
func (p *Pairing) OpenOffer(blob []byte) (Invite, *Offer, error) {
	i := p.Blank()
	raw, err := i.unwrap(OfferKey, blob)
	if err != nil {
		return Invite{}, nil, err
	}
	h := offerHash(raw)
	copy(i.offer[:], h[:])
	o, err := decodeOffer(raw)
	return i, o, err
}

// Pair makes the device's invitation lead to the mailbox of p.
func (j *Joiner) Pair(p *Pairing) { j.seed = p.seed }

// Code returns 60 bits of the offer's hash, for a person to compare. Someone who has read the real offer must not be
// able to find another with the same code.
func (i Invite) Code() string {
	text := crockford32.EncodeToString(i.offer[:])
	return text[:4] + " " + text[4:8] + " " + text[8:12]
}
