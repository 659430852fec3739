package groups

import (
	"io"
	"slices"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
)

// SuccessionKeySize is the length of an encoded SuccessionKey.
const SuccessionKeySize = 1 + 33 + 4 + 32

// A SuccessionKey locates and decrypts the succession log of one generation: a mailbox of its own, in which members
// record their claims to take over, and the group that continues this one. Only the holders of that generation's keys
// can derive it. It decrypts no message, and cannot sign an entry.
type SuccessionKey struct {
	private.Redacted
	Group      ident.GroupID
	Generation ident.GroupGeneration
	seed       secret
}

// SuccessionKey returns the key of the current generation.
func (s *State) SuccessionKey() *SuccessionKey {
	return &SuccessionKey{Group: s.group, Generation: s.grant.g,
		seed: memberKey(&s.grant.all, labelSuccession, s.group, s.grant.g)}
}

// Encode returns the secret bytes of k; DecodeSuccessionKey reads them.
func (k *SuccessionKey) Encode() []byte {
	return slices.Concat([]byte{formatVersion}, context(k.Group, k.Generation), k.seed.b[:])
}

// DecodeSuccessionKey parses the output of SuccessionKey.Encode. Errors: Corrupt.
func DecodeSuccessionKey(b []byte) (*SuccessionKey, error) {
	s, k := cryptobyte.String(b), new(SuccessionKey)
	var version uint8
	if !s.ReadUint8(&version) || version != formatVersion || !s.CopyBytes(k.Group[:]) || k.Group[0] != ident.GroupType ||
		!s.ReadUint32((*uint32)(&k.Generation)) || !s.CopyBytes(k.seed.b[:]) || !s.Empty() {
		return nil, fault.New(fault.Corrupt, "decode succession key", "malformed")
	}
	return k, nil
}

// MailboxKey returns the seed of the key that signs the genesis of the log's mailbox.
func (k *SuccessionKey) MailboxKey() private.Key {
	return derive(k.seed.b[:], nil, labelSuccessionMailbox).key()
}

// Authority returns the seed of the key that appends to the log.
func (k *SuccessionKey) Authority() private.Key {
	return derive(k.seed.b[:], nil, labelSuccessionAuthority).key()
}

// Mailbox returns the mailbox of the log.
func (k *SuccessionKey) Mailbox() ident.MailboxID {
	key := secretOf(k.MailboxKey())
	return ident.MailboxID(key.public())
}

func (k *SuccessionKey) cipherKey() secret { return derive(k.seed.b[:], nil, labelSuccessionEntry) }

// DepositLocator returns the key under which the log's mailbox has an account's invitation to the successor.
func (k *SuccessionKey) DepositLocator(id ident.AccountID) Locator {
	at := derive(k.seed.b[:], nil, labelDepositLocator, id[:]...)
	return Locator(at.b[:])
}

// SealDeposit encrypts the blob for an account's DepositLocator. All members can decrypt it, so the invitation inside must
// be encrypted to the account. Errors: Internal (rng failed).
func (k *SuccessionKey) SealDeposit(rng io.Reader, id ident.AccountID, inner []byte) ([]byte, error) {
	key := derive(k.seed.b[:], nil, labelDepositKey)
	return key.seal(rng, id[:], inner)
}

// OpenDeposit decrypts the output of SealDeposit. Errors: Corrupt, Denied (it is for another key or account).
func (k *SuccessionKey) OpenDeposit(id ident.AccountID, blob []byte) ([]byte, error) {
	key := derive(k.seed.b[:], nil, labelDepositKey)
	return key.open("open deposit", id[:], blob)
}

// A SuccessionEntry is a member's claim or, if it names a successor, the record of its take-over.
type SuccessionEntry struct {
	private.Redacted
	By        ident.AccountID
	Successor ident.GroupID // zero in a claim
	Vouch     []byte        // of the account By for Statement; the reader must verify it

	group      ident.GroupID
	generation ident.GroupGeneration
	read       secret
	signature  []byte
}

// Statement returns the bytes that the author's account vouches for.
func (e *SuccessionEntry) Statement() []byte {
	return concat(labelSuccessionVouch, context(e.group, e.generation), e.By[:], e.Successor[:])
}

// ReadKey returns the seed of a key that fetches the group's log, for a member that has lost its own.
func (e *SuccessionEntry) ReadKey() private.Key { return e.read.key() }

// Follows reports whether the entry belongs to the generation of a commit, and is signed by a holder of its keys.
func (e *SuccessionEntry) Follows(commit []byte) bool {
	c, err := envelope.DecodeCommit(commit)
	return err == nil && c.Generation == e.generation && verify(c.Write, e.signature, labelSuccessionSign, e.Statement())
}

// SealSuccession makes this account's entry for the log of the current generation. successor is zero for a claim. vouch
// signs a statement for the account. Errors: those of vouch, Invalid (its result is too long), Internal (rng failed).
func (s *State) SealSuccession(rng io.Reader, successor ident.GroupID, vouch func([]byte) ([]byte, error)) ([]byte, error) {
	e := &SuccessionEntry{By: s.self, Successor: successor, group: s.group, generation: s.grant.g}
	vouched, err := vouch(e.Statement())
	if err != nil {
		return nil, err
	}
	if len(vouched) > MaxCredential {
		return nil, fault.New(fault.Invalid, "seal succession entry", "vouch has %d bytes, want at most %d", len(vouched),
			MaxCredential)
	}
	read, write := s.grant.read(), s.grant.write()
	plain := slices.Concat(e.By[:], successor[:], read.b[:], write.sign(labelSuccessionSign, e.Statement()), vouched)
	key := s.SuccessionKey().cipherKey()
	box, err := key.seal(rng, context(e.group, e.generation), plain)
	return append([]byte{formatVersion}, box...), err
}

// Open decrypts an entry of the log. The caller must verify it with Follows and the vouch. Errors: Corrupt, Denied (it is
// encrypted to another key).
func (k *SuccessionKey) Open(b []byte) (*SuccessionEntry, error) {
	const op = "open succession entry"
	if len(b) == 0 || b[0] != formatVersion {
		return nil, fault.New(fault.Corrupt, op, "malformed")
	}
	key := k.cipherKey()
	plain, err := key.open(op, context(k.Group, k.Generation), b[1:])
	if err != nil {
		return nil, err
	}
	s, e := cryptobyte.String(plain), &SuccessionEntry{group: k.Group, generation: k.Generation}
	if !s.CopyBytes(e.By[:]) || !s.CopyBytes(e.Successor[:]) || !s.CopyBytes(e.read.b[:]) || !s.ReadBytes(&e.signature, 64) ||
		len(s) > MaxCredential || e.By[0] != ident.AccountType {
		return nil, fault.New(fault.Corrupt, op, "malformed")
	}
	if e.Successor != (ident.GroupID{}) && (e.Successor[0] != ident.GroupType || e.Successor == k.Group) {
		return nil, fault.New(fault.Corrupt, op, "the successor is no other group")
	}
	e.Vouch = s
	return e, nil
}

// MemberIn reports whether an account was a member in a generation.
func (s *State) MemberIn(id ident.AccountID, g ident.GroupGeneration) bool {
	_, ok := s.core.signer(id, g)
	return ok
}

// Former returns the former members that the state remembers, in order.
func (s *State) Former() (out []ident.AccountID) {
	for i := range s.core.gone {
		if id := s.core.gone[i].account; s.core.member(id) == nil {
			out = append(out, id)
		}
	}
	return sorted(out)
}
