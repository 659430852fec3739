package groups

import (
	"encoding/binary"
	"io"
	"slices"
	"time"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Size limits of the namespaces for join requests and for notes to the admins.
const (
	maxRequest = 4096
	maxSmall   = 2048
)

// Invite is an open invitation. Any admin can grant the requests made with it.
type Invite struct {
	Serial    uint64
	Public    [32]byte    // of the invite key; zero if each guest has its own
	Intake    private.Key // seed of the key that requests are sealed to; all members know it
	NotAfter  unixms.Time
	Uses      uint32  // remaining; if it is bound, len(For)
	ShareDays uint16  // days of history that a joiner gets
	For       []Guest // the accounts that may use it; empty: anyone who has it

	// set by the commit
	Commit uint64                // the commit that opened it
	Gen    ident.GroupGeneration // the generation that it was opened in
	By     ident.AccountID       // the admin who opened it, if it is bound
	// Maker is the admin who opened it, if it is not bound. It is no part of the shared state, and zero in a state that release
	// 0.6 has stored.
	Maker ident.AccountID
}

func (i *Invite) bound() bool { return len(i.For) > 0 }

// intake returns the private key that decrypts join requests.
func (i *Invite) intake() secret {
	k := secretOf(i.Intake)
	return derive(k.b[:], nil, labelIntake)
}

func (i *Invite) whole() bool {
	inRange := i.Serial > 0 && i.Uses > 0 && i.NotAfter > 0 && i.NotAfter < maxTimeMS && len(i.keyedGuests()) <= MaxGuests
	if inRange && i.bound() { // it has one use for each guest
		return guestsRise(i.For) && int(i.Uses) == len(i.For)
	}
	return inRange
}

func (i *Invite) add(b *cryptobyte.Builder) {
	b.AddUint64(i.Serial)
	public := i.Public
	if len(i.keyedGuests()) > 0 {
		public = [32]byte{} // ignore the caller's value: see sharesKey
	}
	b.AddBytes(public[:])
	intake := i.Intake.Reveal()
	b.AddBytes(intake[:])
	b.AddUint64(uint64(i.NotAfter))
	b.AddUint32(i.Uses)
	b.AddUint16(i.ShareDays)
	b.AddUint64(i.Commit)
	b.AddUint32(uint32(i.Gen))
	if i.sharesKey() {
		addAccounts(b, i.Accounts())
		return
	}
	addGuests(b, i.For)
	if i.bound() {
		b.AddBytes(i.By[:])
	}
}

func (i *Invite) read(s *cryptobyte.String) bool {
	var until uint64
	var intake [private.Size]byte
	if !s.ReadUint64(&i.Serial) || !s.CopyBytes(i.Public[:]) || !s.CopyBytes(intake[:]) ||
		!s.ReadUint64(&until) || until >= maxTimeMS ||
		!s.ReadUint32(&i.Uses) || !s.ReadUint16(&i.ShareDays) || !s.ReadUint64(&i.Commit) ||
		!s.ReadUint32((*uint32)(&i.Gen)) {
		return false
	}
	var ok bool
	i.NotAfter, i.Intake = unixms.Time(until), private.KeyOf(intake)
	if i.Public != [32]byte{} {
		i.For, ok = readKeylessGuests(s)
		return ok && i.whole()
	}
	i.For, ok = readGuests(s)
	return ok && (!i.bound() || s.CopyBytes(i.By[:])) && i.whole()
}

func readInvites(s *cryptobyte.String) (out []Invite, ok bool) {
	var n uint16
	if !s.ReadUint16(&n) || n > MaxInvites {
		return nil, false
	}
	for range n {
		var i Invite
		if !i.read(s) || len(out) > 0 && out[len(out)-1].Serial >= i.Serial {
			return nil, false
		}
		out = append(out, i)
	}
	return out, true
}

// delegates returns the delegations that let the invite key store requests, or each guest's key a request or
// its self-join. They are deterministic, follow the commit that opens the invitation, and outlive
// generations.
func (i *Invite) delegates() (out []envelope.Op) {
	d := envelope.Delegate{
		Serial: envelope.Serial(i.Commit, 0), Key: i.Public, Rights: envelope.MayWrite,
		Namespaces: []envelope.Namespace{envelope.GroupAsk},
		NotAfter:   i.NotAfter, Generation: i.Gen,
	}
	if len(i.keyedGuests()) == 0 {
		return []envelope.Op{d}
	}
	for place := range i.For {
		d.Serial, d.Key = envelope.Serial(i.Commit, uint8(place)), i.For[place].Sign
		d.Namespaces = []envelope.Namespace{envelope.GroupLog, envelope.GroupAsk}
		out = append(out, d)
	}
	return out
}

// Invitation is the secret that an invitee receives in a message or through a link.
type Invitation struct {
	private.Redacted
	Group      ident.GroupID
	Generation ident.GroupGeneration
	HeadIndex  uint64
	HeadHash   [32]byte
	Serial     uint64
	NotAfter   unixms.Time
	Bound      bool // to the account that it was made for
	Door       bool // a self-join invitation, which needs no admin; see DoorKeys
	Name       string
	Inviter    ident.AccountID

	read, seed secret
	intake     []byte
}

func serialContext(group ident.GroupID, serial uint64) []byte {
	return binary.BigEndian.AppendUint64(append([]byte(nil), group[:]...), serial)
}

// NewInvite generates an invitation for a number of uses until notAfter. It returns the change that opens it,
// and the seed for State.Invitation. In a public group it allows a self-join. Errors: Internal (rng failed).
func NewInvite(rng io.Reader, form Form, notAfter time.Time, uses uint32,
	shareDays uint16) (ch Change, seed private.Key, err error) {
	ch, key, err := newInvite(rng, notAfter, uses, shareDays)
	if form == FormPublic {
		ch.Invite.Intake = derive(key.b[:], nil, labelDoor).key()
	}
	return ch, key.key(), err
}

func newInvite(rng io.Reader, notAfter time.Time, uses uint32,
	shareDays uint16) (ch Change, seed secret, err error) {
	var intake, number secret
	for _, s := range []*secret{&seed, &intake, &number} {
		if *s, err = newSecret(rng); err != nil {
			return ch, seed, err
		}
	}
	sign := derive(seed.b[:], nil, labelInvite)
	return Change{Kind: KindInvite, Invite: Invite{
		Serial: max(1, binary.BigEndian.Uint64(number.b[:8])), Public: sign.public(), Intake: intake.key(),
		NotAfter: unixms.Of(notAfter), Uses: uses, ShareDays: shareDays,
	}}, seed, nil
}

// NewBoundInvite generates an invitation that each of at most MaxGuests accounts can use once, with the seed
// from GuestSeed. It lifts their bans and replaces their earlier invitations. Errors: Invalid (no account, or
// too many), Internal (rng failed).
func NewBoundInvite(rng io.Reader, notAfter time.Time, shareDays uint16,
	accounts []ident.AccountID) (ch Change, seed private.Key, err error) {
	accounts = sorted(accounts)
	if len(accounts) == 0 || len(accounts) > MaxGuests {
		return ch, seed, fault.New(fault.Invalid, "make invitation", "it is for %d accounts, want 1 to %d",
			len(accounts), MaxGuests)
	}
	ch, key, err := newInvite(rng, notAfter, uint32(len(accounts)), shareDays)
	ch.Invite.Public = [32]byte{}
	for _, id := range accounts {
		ch.Invite.For = append(ch.Invite.For, guestOf(id, GuestSeed(key.key(), id)))
	}
	return ch, key.key(), err
}

func (c *core) findInvite(serial uint64) (*Invite, error) {
	for i := range c.invites {
		if c.invites[i].Serial == serial {
			return &c.invites[i], nil
		}
	}
	return nil, fault.New(fault.NotFound, "find invitation", "no invitation %d", serial)
}

// Invitation builds the secret of an open invitation from its seed, or from a guest's seed if it is bound.
// Errors: Denied (the group has no first commit), NotFound (no such open invitation), Invalid (the wrong
// seed).
func (s *State) Invitation(serial uint64, seed private.Key) (*Invitation, error) {
	if s.grant == nil {
		return nil, fault.New(fault.Denied, "make invitation", "the group has no first commit yet")
	}
	in, err := s.core.findInvite(serial)
	if err != nil {
		return nil, err
	}
	key := secretOf(seed)
	sign := derive(key.b[:], nil, labelInvite)
	if public := sign.public(); public != in.Public &&
		!slices.ContainsFunc(in.For, func(g Guest) bool { return g.Sign == public }) {
		return nil, fault.New(fault.Invalid, "make invitation", "the seed is not that of invitation %d",
			serial)
	}
	if s.core.door(in) && !derive(key.b[:], nil, labelDoor).key().Equal(in.Intake) {
		return nil, fault.New(fault.Invalid, "make invitation", "invitation %d is not a self-join "+
			"invitation of that seed",
			serial)
	}
	intake := in.intake()
	out := &Invitation{
		Group: s.core.group, Generation: s.core.gen, Serial: serial, NotAfter: in.NotAfter, Bound: in.bound(),
		Door: s.core.door(in) || len(in.keyedGuests()) > 0, Name: s.core.info.Name, Inviter: s.self,
		read: s.grant.read(), seed: key, intake: intake.box().PublicKey().Bytes(),
	}
	out.HeadIndex, out.HeadHash = s.Head()
	return out, nil
}

// ReadKey returns the seed of the key that fetches log and slots.
func (i *Invitation) ReadKey() private.Key { return i.read.key() }

// RequestSigner returns the seed of the key that stores a join request and, for a bound invitation, the join.
func (i *Invitation) RequestSigner() private.Key { return derive(i.seed.b[:], nil, labelInvite).key() }

// how encodes the invitation's type: 0 needs a join request, 1 is bound to an account, 2 is a public link.
func (i *Invitation) how() uint8 {
	if i.Bound {
		return 1
	}
	return bit(i.Door) << 1
}

// Encode returns the secret bytes of an invitation; DecodeInvitation reads them.
func (i *Invitation) Encode() []byte {
	var b cryptobyte.Builder
	b.AddUint8(formatVersion)
	b.AddBytes(i.Group[:])
	b.AddUint32(uint32(i.Generation))
	b.AddBytes(i.read.b[:])
	b.AddUint64(i.HeadIndex)
	b.AddBytes(i.HeadHash[:])
	b.AddUint64(i.Serial)
	b.AddUint64(uint64(i.NotAfter))
	b.AddUint8(i.how())
	b.AddBytes(i.seed.b[:])
	b.AddBytes(i.intake)
	b.AddUint8LengthPrefixed(func(b *cryptobyte.Builder) { b.AddBytes([]byte(i.Name)) })
	b.AddBytes(i.Inviter[:])
	return b.BytesOrPanic()
}

// DecodeInvitation parses the output of Encode. Errors: Corrupt, Invalid (the name).
func DecodeInvitation(b []byte) (*Invitation, error) {
	s, i := cryptobyte.String(b), new(Invitation)
	var version, how uint8
	var until uint64
	var name cryptobyte.String
	if len(b) > maxSmall || !s.ReadUint8(&version) || version != formatVersion || !s.CopyBytes(i.Group[:]) ||
		!s.ReadUint32((*uint32)(&i.Generation)) ||
		!s.CopyBytes(i.read.b[:]) || !s.ReadUint64(&i.HeadIndex) || !s.CopyBytes(i.HeadHash[:]) ||
		!s.ReadUint64(&i.Serial) || !s.ReadUint64(&until) ||
		until >= maxTimeMS || !s.ReadUint8(&how) || how > 2 || !s.CopyBytes(i.seed.b[:]) ||
		!s.ReadBytes(&i.intake, leafSize) || !goodLeaf(i.intake) ||
		!s.ReadUint8LengthPrefixed(&name) || !s.CopyBytes(i.Inviter[:]) || !s.Empty() ||
		i.Group[0] != ident.GroupType || i.Inviter[0] != ident.AccountType ||
		i.HeadIndex == 0 || i.Serial == 0 {
		return nil, fault.New(fault.Corrupt, "decode invitation", "malformed")
	}
	info := Info{Name: string(name)}
	i.NotAfter, i.Name, i.Bound, i.Door = unixms.Time(until), info.Name, how == 1, how >= 1
	i.intake = slices.Clone(i.intake)
	return i, info.check()
}
