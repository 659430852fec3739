package callwire

import (
	"crypto/cipher"
	"crypto/sha512"
	"slices"

	"filippo.io/edwards25519"
	"golang.org/x/crypto/chacha20poly1305"
	"golang.org/x/crypto/curve25519"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
)

// A TrunkNonce is random, so that a trunk needs no handshake and survives restarts. A trunk does not detect
// replays; the tunnel inside it does.
type TrunkNonce [chacha20poly1305.NonceSizeX]byte

const trunkHeader = 1 + len(NodePrefix{})

// A Trunk is one end of the link between two relays. It is safe for concurrent use.
type Trunk struct {
	header  []byte
	out, in cipher.AEAD
}

// NewTrunk derives the keys of a trunk from the X25519 form of the two nodes' Ed25519 keys. Errors: Invalid
// (peer is no valid key).
func NewTrunk(self private.SigningKey, peer [32]byte) (*Trunk, error) {
	const op = "derive trunk key"
	point, err := new(edwards25519.Point).SetBytes(peer[:])
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, op, err)
	}
	scalar := sha512.Sum512(self.Reveal().Seed())
	shared, err := curve25519.X25519(scalar[:32], point.BytesMontgomery())
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, op, err)
	}
	direction := func(from, to [32]byte) cipher.AEAD {
		key := derive(shared, labelTrunk+string(from[:])+string(to[:]), chacha20poly1305.KeySize)
		aead, _ := chacha20poly1305.NewX(key) // fails only for other key sizes
		return aead
	}
	own := self.Public()
	prefix := PrefixOf(ident.NodeIDOf(own[:]))
	return &Trunk{append([]byte{byte(TypeTrunk)}, prefix[:]...), direction(own, peer), direction(peer, own)}, nil
}

// TrunkSender returns the node that a datagram claims to come from, if it is a trunk's.
func TrunkSender(b []byte) (NodePrefix, bool) {
	if len(b) < trunkHeader+len(TrunkNonce{}) || len(b) > MaxDatagram || Type(b[0]) != TypeTrunk {
		return NodePrefix{}, false
	}
	return NodePrefix(b[1:]), true
}

// Seal returns the datagram for f.
func (t *Trunk) Seal(nonce TrunkNonce, f Frame) []byte {
	return t.out.Seal(slices.Concat(t.header, nonce[:]), nonce[:], f.encode(false), t.header)
}

// Open decrypts a datagram, and reports whether it is authentic and well formed.
func (t *Trunk) Open(b []byte) (Frame, bool) {
	if _, ok := TrunkSender(b); !ok {
		return Frame{}, false
	}
	body := trunkHeader + len(TrunkNonce{})
	plain, err := t.in.Open(nil, b[trunkHeader:body], b[body:], b[:trunkHeader])
	if err != nil {
		return Frame{}, false
	}
	return decodeFrame(plain, false)
}
