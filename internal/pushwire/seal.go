package pushwire

import (
	"crypto/cipher"
	"crypto/ecdh"
	"crypto/hpke"
	"crypto/sha512"
	"encoding/binary"
	"io"
	"slices"

	"filippo.io/edwards25519"
	"golang.org/x/crypto/chacha20poly1305"
	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/unixms"
)

const (
	version = 1
	// wrapSize is that of a content key sealed with HPKE.
	wrapSize = 32 + private.Size + chacha20poly1305.Overhead
	// The plaintext is padded, because the length of an endpoint would link a device's registrations.
	padding = 512
)

// Each content key encrypts one plaintext.
var zeroNonce [chacha20poly1305.NonceSize]byte

func contentCipher(key []byte) cipher.AEAD {
	aead, _ := chacha20poly1305.New(key) // fails only for other key sizes
	return aead
}

func wrapInfo(scope Scope) []byte { return append([]byte(labelWrap), scope[:]...) }

// Seal encrypts r to the X25519 form of the nodes' identity keys. It is valid in one scope, and until notAfter.
// Errors: Invalid (a node's key, or the number of nodes), Internal (rng failed).
func (r *Registration) Seal(rng io.Reader, scope Scope, notAfter unixms.Time, nodes []*directory.Node) ([]byte, error) {
	const op = "seal push registration"
	if len(nodes) == 0 || len(nodes) > directory.MaxPushNodes {
		return nil, fault.New(fault.Invalid, op, "%d push nodes, want 1 to %d", len(nodes), directory.MaxPushNodes)
	}
	drawn, err := private.Draw(rng)
	if err != nil {
		return nil, err
	}
	key := drawn.Reveal()
	out := []byte{version, byte(len(nodes))}
	for _, n := range nodes {
		wrap, err := wrapFor(n.Key, scope, key[:])
		if err != nil {
			return nil, fault.Wrap(fault.Invalid, op, err)
		}
		out = append(append(out, n.ID[:]...), wrap...)
	}
	plain := append(binary.BigEndian.AppendUint64(nil, uint64(notAfter)), r.Encode()...)
	plain = append(plain, make([]byte, (padding-len(plain)%padding)%padding)...)
	return contentCipher(key[:]).Seal(out, zeroNonce[:], plain, nil), nil
}

// Fit drops the last senders from r.Ignored until r, once sealed, has at most size bytes.
func (r *Registration) Fit(size int) {
	const overhead = 2 + directory.MaxPushNodes*(len(ident.NodeID{})+wrapSize) + chacha20poly1305.Overhead
	const notAfterSize, ignoredSize = 8, len(Key{}) + 8
	room := (size-overhead)/padding*padding - notAfterSize
	r.Ignored = r.Ignored[:min(len(r.Ignored), MaxIgnored)]
	if excess := len(r.Encode()) - room; excess > 0 {
		r.Ignored = r.Ignored[:len(r.Ignored)-(excess+ignoredSize-1)/ignoredSize]
	}
}

func wrapFor(identity [32]byte, scope Scope, key []byte) ([]byte, error) {
	point, err := new(edwards25519.Point).SetBytes(identity[:])
	if err != nil {
		return nil, err
	}
	public, err := hpke.DHKEM(ecdh.X25519()).NewPublicKey(point.BytesMontgomery())
	if err != nil {
		return nil, err
	}
	return hpke.Seal(public, hpke.HKDFSHA256(), hpke.ChaCha20Poly1305(), wrapInfo(scope), key)
}

// Withdrawal returns the body that replaces a registration to end it. It is random, because a swarm ignores the store
// of a body that it has seen before.
func Withdrawal(random [16]byte) []byte { return append([]byte{version, 0}, random[:]...) }

// split returns no nodes if sealed is a withdrawal or malformed.
func split(sealed []byte) (nodes []ident.NodeID, wraps [][]byte, ciphertext []byte) {
	p := cryptobyte.String(sealed)
	var v, count uint8
	if !p.ReadUint8(&v) || v != version || !p.ReadUint8(&count) || count > directory.MaxPushNodes {
		return nil, nil, nil
	}
	nodes, wraps = make([]ident.NodeID, count), make([][]byte, count)
	for i := range nodes {
		if !p.CopyBytes(nodes[i][:]) || !p.ReadBytes(&wraps[i], wrapSize) {
			return nil, nil, nil
		}
	}
	return nodes, wraps, p
}

// Nodes returns the push nodes of a sealed registration, best first. A withdrawal has none.
func Nodes(sealed []byte) []ident.NodeID {
	nodes, _, _ := split(sealed)
	return nodes
}

// An Opener decrypts the registrations that are sealed to one node. It is safe for concurrent use.
type Opener struct {
	private.Redacted
	id  ident.NodeID
	key hpke.PrivateKey
}

// NewOpener returns the Opener of the node with this identity.
func NewOpener(identity private.SigningKey) *Opener {
	scalar := sha512.Sum512(identity.Reveal().Seed())
	key, _ := hpke.DHKEM(ecdh.X25519()).NewPrivateKey(scalar[:32]) // fails only for other sizes
	public := identity.Public()
	return &Opener{id: ident.NodeIDOf(public[:]), key: key}
}

// Open decrypts the registration of t. Errors: Invalid (it is malformed, has expired, or is for another node or scope).
func (o *Opener) Open(t Target, now unixms.Time) (*Registration, error) {
	const op = "open push registration"
	nodes, wraps, ciphertext := split(t.Sealed)
	i := slices.Index(nodes, o.id)
	if i < 0 {
		return nil, fault.New(fault.Invalid, op, "is not encrypted to this node")
	}
	key, err := hpke.Open(o.key, hpke.HKDFSHA256(), hpke.ChaCha20Poly1305(), wrapInfo(t.Scope), wraps[i])
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, op, err)
	}
	plain, err := contentCipher(key).Open(nil, zeroNonce[:], ciphertext, nil)
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, op, err)
	}
	p, r := cryptobyte.String(plain), new(Registration)
	var notAfter unixms.Time
	if !readTime(&p, &notAfter) || !r.read(&p) {
		return nil, fault.New(fault.Invalid, op, "is malformed")
	}
	if now > notAfter {
		return nil, fault.New(fault.Invalid, op, "has expired")
	}
	return r, nil
}
