package groups

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"time"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/unixms"
)

// newcomer encodes the contents of a join request: account | keys | credential | slot secret.
func (k *Keys) newcomer(self ident.AccountID, credential []byte) []byte {
	var b cryptobyte.Builder
	m := Member{Account: self, Sign: k.sign.public(), Leaf: k.leaf.box().PublicKey().Bytes(),
		Credential: credential}
	m.addKeys(&b)
	b.AddBytes(k.slot.b[:])
	return b.BytesOrPanic()
}

func (a *Addition) readNewcomer(s *cryptobyte.String) bool {
	a.Member = &Member{LeafNumber: 1}
	if !a.Member.readKeys(s) || !s.CopyBytes(a.slot.b[:]) || a.slot.zero() || !a.Member.goodKeys() {
		return false
	}
	a.validated = a.Member.keysSum()
	return true
}

// goodKeys is Member.goodKeys, which it skips for the keys of an opened request. Checking and proposing an addition would
// otherwise repeat its scalar multiplication three times.
func (a *Addition) goodKeys() bool { return a.validated == a.Member.keysSum() || a.Member.goodKeys() }

// keysSum identifies the keys that goodKeys validates.
func (m *Member) keysSum() [32]byte { return sha256.Sum256(slices.Concat(m.Sign[:], m.Leaf)) }

// Request makes a join request for an invitation, padded to a fixed size. Errors: Invalid (the credential is
// too long).
func (i *Invitation) Request(self ident.AccountID, k *Keys, credential []byte) ([]byte, error) {
	return i.request(labelJoin, self, k, credential)
}

// Withdrawal makes the withdrawal of the earlier requests with k. Only admins can tell it from a request.
// Errors: Invalid (the invitation's intake key).
func (i *Invitation) Withdrawal(self ident.AccountID, k *Keys) ([]byte, error) {
	return i.request(labelWithdraw, self, k, nil)
}

func (i *Invitation) request(label string, self ident.AccountID, k *Keys, credential []byte) ([]byte, error) {
	if len(credential) > MaxCredential {
		return nil, fault.New(fault.Invalid, "make join request", "credential has %d bytes, want at most %d",
			len(credential), MaxCredential)
	}
	plain := k.newcomer(self, credential)
	c := serialContext(i.Group, i.Serial)
	plain = append(plain, k.sign.sign(label, c, plain)...)
	plain = append(plain, make([]byte, MaxCredential-len(credential))...)
	box, err := boxSeal(i.intake, concat(labelRequest, c), plain)
	if err != nil {
		return nil, err
	}
	return append(binary.BigEndian.AppendUint64([]byte{formatVersion}, i.Serial), box...), nil
}

// OpenRequest decrypts a join request and returns the change that grants it. The caller must verify the
// credential before proposing it.
//
// Errors: NotFound (no such open invitation), Denied (the invitation is for others, or the request is not
// encrypted to it), Unauthenticated, Corrupt.
func (s *State) OpenRequest(b []byte) (Change, error) { return s.openRequest(labelJoin, b) }

// OpenWithdrawal returns the signing key of the requests that b withdraws, or false if b is no withdrawal.
func (s *State) OpenWithdrawal(b []byte) (sign [32]byte, ok bool) {
	ch, err := s.openRequest(labelWithdraw, b)
	if err != nil {
		return sign, false
	}
	return ch.Adds[0].Member.Sign, true
}

func (s *State) openRequest(label string, b []byte) (Change, error) {
	bad := fault.New(fault.Corrupt, "open join request", "malformed")
	if len(b) < 9+encSize || len(b) > maxRequest || b[0] != formatVersion {
		return Change{}, bad
	}
	serial := binary.BigEndian.Uint64(b[1:])
	in, err := s.core.findInvite(serial)
	if err != nil {
		return Change{}, err
	}
	intake := in.intake()
	c := serialContext(s.core.group, serial)
	plain, err := boxOpen(intake.box(), concat(labelRequest, c), b[9:])
	if err != nil {
		return Change{}, fault.New(fault.Denied, "open join request",
			"cannot be decrypted with the key of invitation %d", serial)
	}
	a := Addition{Serial: serial, ShareDays: in.ShareDays}
	rest := cryptobyte.String(plain)
	var sig []byte
	if !a.readNewcomer(&rest) {
		return Change{}, bad
	}
	signed := plain[:len(plain)-len(rest)]
	if !rest.ReadBytes(&sig, 64) || !zeros(rest) {
		return Change{}, bad
	}
	if !verify(a.Member.Sign, sig, label, c, signed) {
		return Change{}, fault.New(fault.Unauthenticated, "open join request",
			"not signed by the key that it names")
	}
	if in.bound() && in.guest(a.Member.Account) == nil {
		return Change{}, fault.New(fault.Denied, "open join request", "the invitation is for other accounts")
	}
	return Change{Kind: KindAdd, Adds: []Addition{a}}, nil
}

// CheckAdd returns nil if an addition is valid now. Errors: Exists (already a member, banned, or the
// invitation has ended), Limited (the group is full).
func (s *State) CheckAdd(ch Change, now time.Time) error {
	if ch.Kind != KindAdd || ch.check() != nil {
		return fault.New(fault.Invalid, "check addition", "it is none")
	}
	_, err := s.core.prune(ch, unixms.Of(now))
	return err
}

// NewReturn makes a rejoin request with new keys, which a member that has lost its keys sends to an admin in
// a direct message. The credential must not exceed MaxCredential.
func NewReturn(group ident.GroupID, self ident.AccountID, k *Keys, credential []byte) []byte {
	plain := append([]byte{formatVersion}, k.newcomer(self, credential)...)
	return append(plain, k.sign.sign(labelReturn, group[:], plain)...)
}

// OpenReturn parses a rejoin request from account and returns the two changes that renew its membership: a
// removal, and an addition to follow it. The member loses its role.
//
// Errors: Denied (not a member), Exists (already done), Unauthenticated, Corrupt.
func (s *State) OpenReturn(account ident.AccountID, b []byte) (remove, add Change, err error) {
	a, err := s.readReturn(account, b)
	if err != nil {
		return remove, add, err
	}
	m := s.core.member(account)
	if m == nil {
		return remove, add, fault.New(fault.Denied, "open return", "the account is not a member")
	}
	if m.Sign == a.Member.Sign {
		return remove, add, fault.New(fault.Exists, "open return", "the account already has these keys")
	}
	if s.core.form != FormShared && s.core.knows(a.Member.Sign) { // only the removal would be committed
		return remove, add, fault.New(fault.Exists, "open return", "the keys belong to an earlier membership")
	}
	a.Replaces = m.Joined
	remove = Change{Kind: KindRemove, Return: true, Targets: []Target{{Account: account, Joined: m.Joined}}}
	return remove, Change{Kind: KindAdd, Adds: []Addition{a}}, nil
}

// FinishReturn returns only the addition of OpenReturn, for when another admin has committed the removal. The
// caller must know that the removal was made for this rejoin (Change.Return). Errors: Denied (the account is
// still a member, or never was), Unauthenticated, Corrupt.
func (s *State) FinishReturn(account ident.AccountID, b []byte) (add Change, err error) {
	a, err := s.readReturn(account, b)
	if err != nil {
		return add, err
	}
	stay := s.core.lastStay(account)
	if stay == nil || s.core.member(account) != nil {
		return add, fault.New(fault.Denied, "finish return", "the account is still a member, or never was")
	}
	a.Replaces = stay.joined
	return Change{Kind: KindAdd, Adds: []Addition{a}}, nil
}

// OpenGuestReturn is OpenReturn for an account that is invited and not yet a member. It returns the addition, which
// ends the invitation. Errors: Denied (the account is not invited), Unauthenticated, Corrupt.
func (s *State) OpenGuestReturn(account ident.AccountID, b []byte) (add Change, err error) {
	a, err := s.readReturn(account, b)
	if err != nil {
		return add, err
	}
	if !slices.Contains(s.Invited(), account) {
		return add, fault.New(fault.Denied, "open return", "the account is not invited")
	}
	a.Replaces = s.LastMembership(account)
	return Change{Kind: KindAdd, Adds: []Addition{a}}, nil
}

func (s *State) readReturn(account ident.AccountID, b []byte) (a Addition, err error) {
	in := cryptobyte.String(b)
	var version uint8
	var sig []byte
	if !in.ReadUint8(&version) || version != formatVersion || !a.readNewcomer(&in) ||
		!in.ReadBytes(&sig, 64) || !in.Empty() {
		return a, fault.New(fault.Corrupt, "open return", "malformed")
	}
	if a.Member.Account != account || !verify(a.Member.Sign, sig, labelReturn, s.core.group[:],
		b[:len(b)-64]) {
		return a, fault.New(fault.Unauthenticated, "open return",
			"not from the account that sent it, or not signed by its new key")
	}
	return a, nil
}

// Welcome is the answer to a rejoin request. It gives access to the group's log.
type Welcome struct {
	private.Redacted
	Group      ident.GroupID
	Generation ident.GroupGeneration
	HeadIndex  uint64
	HeadHash   [32]byte

	read secret
}

// Welcome returns the secret answer to a rejoin request, for DecodeWelcome.
func (s *State) Welcome() []byte {
	w := &Welcome{Group: s.core.group, Generation: s.core.gen, read: s.grant.read()}
	w.HeadIndex, w.HeadHash = s.Head()
	return w.encode()
}

// ReadKey returns the seed of the key that fetches log and slots.
func (w *Welcome) ReadKey() private.Key { return w.read.key() }

func (w *Welcome) encode() []byte {
	b := append([]byte{formatVersion}, w.Group[:]...)
	b = binary.BigEndian.AppendUint32(b, uint32(w.Generation))
	b = binary.BigEndian.AppendUint64(b, w.HeadIndex)
	return append(append(b, w.HeadHash[:]...), w.read.b[:]...)
}

// DecodeWelcome parses the output of State.Welcome. Errors: Corrupt.
func DecodeWelcome(b []byte) (*Welcome, error) {
	s, w := cryptobyte.String(b), new(Welcome)
	var version uint8
	if !s.ReadUint8(&version) || version != formatVersion || !s.CopyBytes(w.Group[:]) ||
		w.Group[0] != ident.GroupType || !s.ReadUint32((*uint32)(&w.Generation)) ||
		!s.ReadUint64(&w.HeadIndex) || !s.CopyBytes(w.HeadHash[:]) || !s.CopyBytes(w.read.b[:]) ||
		!s.Empty() || w.HeadIndex == 0 {
		return nil, fault.New(fault.Corrupt, "decode welcome", "malformed")
	}
	return w, nil
}
