package groups

import (
	"crypto/ed25519"
	"encoding/binary"
	"io"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

const (
	// MaxMemberName is the size in bytes of the longest name in a list or a request.
	MaxMemberName = 256
	// NameGenerations is for how many generations a list of names can be opened.
	NameGenerations = maxGaps

	// The sizes of a list of names. The smaller one holds any single name, so nodes do not learn its length.
	shortList = 512
	longList  = 2048

	listOverhead = 1 + 4 + 40 + ed25519.SignatureSize
)

// MemberName is the name that a member has given itself.
type MemberName struct {
	Account ident.AccountID
	At      unixms.Time // when it did, as far as the list's author knows
	Name    string
}

// NameList is a list of names that a member has signed. Unlike a message, later members can open it.
type NameList struct {
	Author     ident.AccountID
	Generation ident.GroupGeneration
	Names      []MemberName
}

// IsNameList reports whether a notice in the group's mailbox has the form of a list of names.
func IsNameList(b []byte) bool {
	return (len(b) == shortList || len(b) == longList) && b[0] == formatVersion
}

// SealNames encrypts as many of the names as fit in a list, at least one, and returns the rest. Errors: Invalid (no names, or
// one is out of range), Denied (the group has no first commit), Internal (rng failed).
func (s *State) SealNames(rng io.Reader, names []MemberName) (list []byte, rest []MemberName, err error) {
	const op = "seal names"
	if s.grant == nil {
		return nil, nil, fault.New(fault.Denied, op, "the group has no first commit yet")
	}
	plain := concat("", s.self[:], []byte{0})
	count := 0
	for _, n := range names {
		if len(n.Name) > MaxMemberName || n.At < 0 || n.At >= maxTimeMS {
			return nil, nil, fault.New(fault.Invalid, op, "a name of %d bytes or its time is out of range", len(n.Name))
		}
		entry := binary.BigEndian.AppendUint64(concat("", n.Account[:]), uint64(n.At))
		entry = append(binary.BigEndian.AppendUint16(entry, uint16(len(n.Name))), n.Name...)
		if listOverhead+len(plain)+len(entry) > longList {
			break
		}
		plain = append(plain, entry...)
		count++
	}
	if count == 0 {
		return nil, nil, fault.New(fault.Invalid, op, "there are none")
	}
	plain[len(s.self)] = uint8(count)
	size := shortList
	if listOverhead+len(plain) > size {
		size = longList
	}
	plain = append(plain, make([]byte, size-listOverhead-len(plain))...)
	c := context(s.group, s.grant.g)
	plain = append(plain, s.sign.sign(labelNamesSign, c, plain)...)
	key := memberKey(&s.grant.all, labelNames, s.group, s.grant.g)
	sealed, err := key.seal(rng, concat(labelNames, c), plain)
	if err != nil {
		return nil, nil, err
	}
	return append(binary.BigEndian.AppendUint32([]byte{formatVersion}, uint32(s.grant.g)), sealed...), names[count:], nil
}

// OpenNames decrypts a list from SealNames. The caller must check its author's role, and clean the names. Errors: Stale (its
// generation is a later one, or more than NameGenerations old), Denied, Unauthenticated (not signed by a member), Corrupt.
func (s *State) OpenNames(b []byte) (*NameList, error) {
	const op = "open names"
	if !IsNameList(b) {
		return nil, fault.New(fault.Corrupt, op, "has %d bytes or another version", len(b))
	}
	g := ident.GroupGeneration(binary.BigEndian.Uint32(b[1:]))
	all, ok := s.keysOf(g, NameGenerations)
	if !ok {
		return nil, fault.New(fault.Stale, op, "the list is of generation %d, have %d", g, s.core.gen)
	}
	c := context(s.group, g)
	key := memberKey(all, labelNames, s.group, g)
	plain, err := key.open(op, concat(labelNames, c), b[5:])
	if err != nil {
		return nil, err
	}
	signed := len(plain) - ed25519.SignatureSize
	list, ok := decodeNames(plain[:signed])
	if !ok {
		return nil, fault.New(fault.Corrupt, op, "malformed")
	}
	signer, ok := s.core.signer(list.Author, g)
	if !ok || !verify(signer, plain[signed:], labelNamesSign, c, plain[:signed]) {
		return nil, fault.New(fault.Unauthenticated, op, "not signed by a member of generation %d", g)
	}
	list.Generation = g
	return list, nil
}

func decodeNames(in cryptobyte.String) (*NameList, bool) {
	list := new(NameList)
	var count uint8
	if !in.CopyBytes(list.Author[:]) || !in.ReadUint8(&count) {
		return nil, false
	}
	for range count {
		var n MemberName
		var at uint64
		var name cryptobyte.String
		if !in.CopyBytes(n.Account[:]) || !in.ReadUint64(&at) || at >= maxTimeMS ||
			!in.ReadUint16LengthPrefixed(&name) || len(name) > MaxMemberName {
			return nil, false
		}
		n.At, n.Name = unixms.Time(at), string(name)
		list.Names = append(list.Names, n)
	}
	return list, zeros(in)
}

// requestNameType takes the place of the version in the name of a request, which tells it from a request.
const requestNameType = 2

// RequestName makes the name that accompanies the request with k. Errors: Invalid (the name is longer than MaxMemberName).
func (i *Invitation) RequestName(self ident.AccountID, k *Keys, name string) ([]byte, error) {
	b, err := i.request(labelRequestName, self, k, []byte(name))
	if err != nil {
		return nil, err
	}
	b[0] = requestNameType
	return b, nil
}

// IsRequestName reports whether b has the form of RequestName.
func IsRequestName(b []byte) bool { return len(b) > 0 && b[0] == requestNameType }

// OpenRequestName returns the name in b, which is not cleaned, and the signing key of its request. ok is false if b is invalid.
func (s *State) OpenRequestName(b []byte) (name string, sign [32]byte, ok bool) {
	if !IsRequestName(b) {
		return "", sign, false
	}
	ch, err := s.openRequest(labelRequestName, append([]byte{formatVersion}, b[1:]...))
	if err != nil {
		return "", sign, false
	}
	return string(ch.Adds[0].Member.Credential), ch.Adds[0].Member.Sign, true
}
