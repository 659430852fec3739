package groups

import (
	"crypto/hpke"
	"slices"

	"filippo.io/edwards25519"
	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/ident"
)

// Role determines a member's rights. Each role includes those below it.
type Role uint8

// The roles. Moderators may delete others' messages; admins make commits.
const (
	Plain     Role = 1
	Moderator Role = 2
	Admin     Role = 3
)

func (r Role) String() string {
	return [...]string{"none", "member", "moderator", "admin"}[min(r, 3)]
}

// Member is one account in the group. It is never changed in place.
type Member struct {
	Account    ident.AccountID
	Sign       [32]byte // verifies the member's messages
	Leaf       []byte   // X-Wing key that slots are sealed to
	LeafNumber uint32
	Role       Role
	Joined     uint64 // index of the commit that added the member; identifies the membership
	JoinedGen  ident.GroupGeneration
	Door       bool   // it joined without an admin
	Credential []byte // the account's signature over CredentialBytes; the caller must verify it

	sum [32]byte
}

func (m *Member) add(b *cryptobyte.Builder) {
	m.addKeys(b)
	b.AddUint32(m.LeafNumber)
	b.AddUint8(uint8(m.Role))
	b.AddUint64(m.Joined)
	b.AddUint32(uint32(m.JoinedGen))
	b.AddUint8(bit(m.Door))
}

// addKeys encodes the fields that a new member supplies.
func (m *Member) addKeys(b *cryptobyte.Builder) {
	b.AddBytes(m.Account[:])
	b.AddBytes(m.Sign[:])
	b.AddBytes(m.Leaf)
	b.AddUint16LengthPrefixed(func(b *cryptobyte.Builder) { b.AddBytes(m.Credential) })
}

// seal computes m's contribution to the state hash.
func (m *Member) seal() *Member {
	var b cryptobyte.Builder
	m.add(&b)
	m.sum = hash(labelMember, b.BytesOrPanic())
	return m
}

func (m *Member) read(s *cryptobyte.String) bool {
	return m.readKeys(s) && s.ReadUint32(&m.LeafNumber) && s.ReadUint8((*uint8)(&m.Role)) &&
		s.ReadUint64(&m.Joined) && s.ReadUint32((*uint32)(&m.JoinedGen)) &&
		readFlag(s, &m.Door) && m.Role >= Plain && m.Role <= Admin && m.LeafNumber > 0
}

// readKeys decodes the output of addKeys. goodKeys validates the keys.
func (m *Member) readKeys(s *cryptobyte.String) bool {
	var credential cryptobyte.String
	if !s.CopyBytes(m.Account[:]) || !s.CopyBytes(m.Sign[:]) || !s.ReadBytes(&m.Leaf, leafSize) ||
		!s.ReadUint16LengthPrefixed(&credential) || len(credential) > MaxCredential {
		return false
	}
	// callers wipe the input
	m.Leaf, m.Credential = slices.Clone(m.Leaf), slices.Clone([]byte(credential))
	return m.Account[0] == ident.AccountType
}

func (m *Member) goodKeys() bool { return goodSign(m.Sign) && goodLeaf(m.Leaf) }

// goodSign reports whether key is canonical, not of small order and free of torsion.
func goodSign(key [32]byte) bool {
	p, err := new(edwards25519.Point).SetBytes(key[:])
	if err != nil || string(p.Bytes()) != string(key[:]) {
		return false
	}
	identity := edwards25519.NewIdentityPoint()
	one, err := edwards25519.NewScalar().SetCanonicalBytes(append([]byte{1}, make([]byte, 31)...))
	if err != nil || p.Equal(identity) == 1 {
		return false
	}
	// (l-1) p = -p for prime order only
	q := new(edwards25519.Point).ScalarMult(edwards25519.NewScalar().Negate(one), p)
	return q.Add(q, p).Equal(identity) == 1
}

func goodLeaf(b []byte) bool {
	_, err := hpke.MLKEM768X25519().NewPublicKey(b)
	return err == nil
}
