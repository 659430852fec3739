package groups

import (
	"bytes"
	"encoding/binary"
	"io"
	"slices"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// ContinuationKey returns the key of the log in which members record the successor of a group whose cluster was lost.
// root is the root key of the cluster that continues it. The members' devices may be in any generation, so the key needs
// only the group's ID, and former members can derive it too.
func ContinuationKey(group ident.GroupID, root [32]byte) *SuccessionKey {
	return &SuccessionKey{Group: group, seed: derive(group[:], nil, labelContinuation, root[:]...)}
}

// A Continuation is the record of such a successor.
type Continuation struct {
	By        ident.AccountID
	Successor ident.GroupID
	Head      uint64   // the index of the last commit that the founder had of the group
	Roster    [32]byte // its State.Roster
	Keys      OwnKeys  // its State.OwnKeys
	Vouch     []byte   // of the account By for Statement; the reader must verify it
}

// FromCensus reports whether the founder had only a census of the group, which another device had written.
func (c *Continuation) FromCensus() bool { return c.Keys == OwnKeys{} }

func (c *Continuation) fields() []byte {
	return slices.Concat(c.By[:], c.Successor[:], binary.BigEndian.AppendUint64(nil, c.Head), c.Roster[:],
		binary.BigEndian.AppendUint64(nil, c.Keys.logged), c.Keys.leaves[:])
}

// Statement returns the bytes that the founder's account vouches for in the log of k.
func (c *Continuation) Statement(k *SuccessionKey) []byte {
	mailbox := k.Mailbox()
	return concat(labelContinuationVouch, mailbox[:], c.fields())
}

// SealContinuation encrypts a record. Errors: Internal (rng failed).
func (k *SuccessionKey) SealContinuation(rng io.Reader, c *Continuation) ([]byte, error) {
	key := k.cipherKey()
	return key.seal(rng, k.Group[:], slices.Concat([]byte{formatVersion}, c.fields(), c.Vouch))
}

// OpenContinuation decrypts the output of SealContinuation. Errors: Corrupt, Denied (it is encrypted to another key).
func (k *SuccessionKey) OpenContinuation(b []byte) (*Continuation, error) {
	const op = "open continuation"
	key := k.cipherKey()
	plain, err := key.open(op, k.Group[:], b)
	if err != nil {
		return nil, err
	}
	s, c := cryptobyte.String(plain), new(Continuation)
	var version uint8
	if !s.ReadUint8(&version) || version != formatVersion || !s.CopyBytes(c.By[:]) || !s.CopyBytes(c.Successor[:]) ||
		!s.ReadUint64(&c.Head) || !s.CopyBytes(c.Roster[:]) || !s.ReadUint64(&c.Keys.logged) ||
		!s.CopyBytes(c.Keys.leaves[:]) || len(s) > MaxCredential {
		return nil, fault.New(fault.Corrupt, op, "malformed")
	}
	if c.By[0] != ident.AccountType || c.Successor[0] != ident.GroupType || c.Successor == k.Group {
		return nil, fault.New(fault.Corrupt, op, "it names no account, or no other group")
	}
	c.Vouch = s
	return c, nil
}

// Roster returns a hash of the members, their roles and the bans.
func (s *State) Roster() [32]byte { return rosterOf(s.listed(), s.Banned()) }

func (s *State) listed() (all []Listed) {
	for _, m := range s.Members() {
		all = append(all, Listed{m.Account, m.Role})
	}
	return all
}

func rosterOf(members []Listed, banned []ident.AccountID) [32]byte {
	var b []byte
	for _, m := range members {
		b = append(append(b, byte(m.Role)), m.Account[:]...)
	}
	for _, id := range banned {
		b = append(append(b, 0xff), id[:]...)
	}
	return hash(labelRoster, b)
}

// OwnKeys describes the keys that a device has for its account in a group. They change when the account revokes a device.
type OwnKeys struct {
	logged uint64   // keysNumber in the device's log
	leaves [32]byte // the starts of its newest leaf keys, which an admin may have committed since
}

const leafStart = 8

func (m *Member) keysNumber() uint64 { return m.Joined<<32 | uint64(m.LeafNumber) }

// OwnKeys returns the description of the keys in s.
func (s *State) OwnKeys() (k OwnKeys) {
	if m := s.Member(s.self); m != nil {
		k.logged = m.keysNumber()
	}
	var starts []byte
	for _, l := range slices.Backward(s.leaves) {
		starts = append(starts, l.key.box().PublicKey().Bytes()[:leafStart]...)
	}
	copy(k.leaves[:], starts)
	return k
}

// Precede reports whether m has newer keys.
func (k OwnKeys) Precede(m *Member) bool {
	for start := range slices.Chunk(k.leaves[:], leafStart) {
		if bytes.HasPrefix(m.Leaf, start) {
			return false
		}
	}
	return m.keysNumber() > k.logged
}
