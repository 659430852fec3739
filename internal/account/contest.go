package account

import (
	"bytes"
	"io"
	"time"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// ContestTTL is the TTL of a stored contest, in seconds.
const ContestTTL = 90 * 24 * 3600

// Contest is an objection to a recovery by a device that it excluded (docs/internals/formats/accounts.md, section
// 5.12). It is verified against the recovery's certificate, regardless of how it was delivered.
type Contest struct {
	Account ident.AccountID
	G       ident.Generation // generation of the contested recovery
	Cert    [32]byte         // hash of its certificate
	At      unixms.Time      // according to the contesting device
	By      *Cert            // certificate of the contesting device's generation

	raw []byte
}

// Bytes returns the contest as received.
func (k *Contest) Bytes() []byte { return bytes.Clone(k.raw) }

// DecodeContest decodes a contest and checks its signature. Against decides whether it applies. Errors: Corrupt.
func DecodeContest(b []byte) (*Contest, error) {
	bad := fault.New(fault.Corrupt, "read contest", "malformed")
	if len(b) > 1<<10 {
		return nil, bad
	}
	k := &Contest{raw: bytes.Clone(b)}
	s := cryptobyte.String(k.raw)
	var version uint8
	var at uint64
	var cert cryptobyte.String
	var sig []byte
	if !s.ReadUint8(&version) || version != formatVersion || !s.CopyBytes(k.Account[:]) ||
		!s.ReadUint32((*uint32)(&k.G)) || !s.CopyBytes(k.Cert[:]) ||
		!s.ReadUint64(&at) || at > maxTimeMS || !s.ReadUint16LengthPrefixed(&cert) ||
		!s.ReadBytes(&sig, 64) || !s.Empty() {
		return nil, bad
	}
	var err error
	if k.By, err = DecodeCert(cert); err != nil {
		return nil, bad
	}
	k.At = unixms.Time(at)
	if k.By.Account != k.Account || k.By.G >= k.G ||
		!verify(k.By.Ask, sig, labelContest, k.raw[:len(k.raw)-64]) {
		return nil, fault.New(fault.Corrupt, "read contest",
			"not signed by an earlier generation of the account")
	}
	return k, nil
}

// Against reports whether the contest applies to chain. It must refer to a recovery in chain, and be signed by
// that recovery's predecessor or by a generation in before, the previously pinned chain, which may be nil.
func (k *Contest) Against(chain, before *Chain) bool {
	if chain == nil || chain.Account() != k.Account {
		return false
	}
	c, ok := chain.Cert(k.G)
	if !ok || c.Kind != CertRecover || c.Hash() != k.Cert {
		return false
	}
	return c.Prev == k.By.Hash() || before != nil && before.Holds(k.By)
}

// AgainstLog reports whether the contest applies to any recovery in an account's log: further recoveries do not end it. It
// must be signed by the generation that the recovery ended, or as Against requires.
func (k *Contest) AgainstLog(log Log, before *Chain) bool {
	for i, chain := range log {
		if k.Against(chain, before) {
			return true
		}
		// The recovery may name a false predecessor.
		if i > 0 && log[i-1].Head().Hash() == k.By.Hash() && k.Against(chain, log[i-1]) {
			return true
		}
	}
	return false
}

// Contestable returns the recovery that excluded this device, or false if there is none.
func (s *State) Contestable() (*Cert, bool) {
	if s.gen == nil || !s.revoked || s.Deleted() {
		return nil, false
	}
	for _, l := range s.log {
		if l.Cert.G > s.gen.g && l.Cert.Kind == CertRecover {
			return l.Cert, true
		}
	}
	return nil, false
}

// Contest objects to the recovery that excluded this device. The request stores the contest irrevocably under
// the replaced authority; the caller also sends the contest to contacts. Errors: NotFound (there is no such
// recovery).
func (s *State) Contest(rng io.Reader, now time.Time) (*Contest, *envelope.Request, error) {
	c, ok := s.Contestable()
	if !ok {
		return nil, nil, fault.New(fault.NotFound, "contest recovery", "no recovery has excluded this "+
			"device")
	}
	by, ok := s.Cert()
	if !ok {
		return nil, nil, fault.New(fault.Internal, "contest recovery",
			"the certificate of generation %d is not stored", s.gen.g)
	}
	var b cryptobyte.Builder
	hash := c.Hash()
	b.AddUint8(formatVersion)
	b.AddBytes(s.account[:])
	b.AddUint32(uint32(c.G))
	b.AddBytes(hash[:])
	b.AddUint64(uint64(now.UnixMilli()))
	b.AddUint16LengthPrefixed(func(b *cryptobyte.Builder) { b.AddBytes(by.raw) })
	sig := s.gen.ask.sign(labelContest, b.BytesOrPanic())
	b.AddBytes(sig[:])
	k, err := DecodeContest(b.BytesOrPanic())
	if err != nil {
		return nil, nil, err
	}
	request, err := s.contestRequest(rng, k, GroupKey(c.G))
	return k, request, err
}

// ContestAgain returns another request that stores the result of Contest, for when a further recovery has preceded the
// first. Errors: those of rng.
func (s *State) ContestAgain(rng io.Reader, k *Contest) (*envelope.Request, error) {
	return s.contestRequest(rng, k, envelope.ContestKey(s.gen.auth.Public()))
}

func (s *State) contestRequest(rng io.Reader, k *Contest, key [envelope.KeySize]byte) (*envelope.Request, error) {
	body, err := wrapRecord(rng, s.account, envelope.Contest, key, k.raw)
	if err != nil {
		return nil, err
	}
	put := envelope.Store{Namespace: envelope.Contest, Key: key, TTL: ContestTTL, Body: body}
	return &envelope.Request{Mailbox: s.mailbox, Authority: s.gen.auth.Public(), Ops: []envelope.Op{put}}, nil
}

// OpenContest unwraps an envelope of the contest namespace. Errors: Corrupt.
func OpenContest(id ident.AccountID, e envelope.Envelope) (*Contest, error) {
	b, err := unwrapRecord(id, envelope.Contest, e.Key, e.Body)
	if err != nil {
		return nil, err
	}
	k, err := DecodeContest(b)
	if err != nil {
		return nil, err
	}
	if k.Account != id {
		return nil, fault.New(fault.Corrupt, "read contest", "belongs to another account")
	}
	return k, nil
}

// SealContest seals a message about a contest or a deletion with the keys of the replaced generation. It carries no
// certificates: a recipient who has not seen the recovery verifies it with the pinned chain. Errors: those of
// Seal; Denied also if no recovery has excluded this device.
func (s *State) SealContest(to Recipient, m Outgoing, now time.Time) ([]byte, error) {
	if _, ok := s.Contestable(); !ok && (s.gen == nil || !s.Deleted()) {
		return nil, fault.New(fault.Denied, "seal contest", "no recovery has excluded this device")
	}
	if to.Chain == nil {
		return nil, fault.New(fault.NotFound, "seal contest", "the recipient's certificates are unknown")
	}
	if err := to.check(to.Chain.Account(), now); err != nil {
		return nil, err
	}
	if len(m.Body) > MaxMessageBody {
		return nil, fault.New(fault.Invalid, "seal contest", "body of %d bytes, want at most %d",
			len(m.Body), MaxMessageBody)
	}
	h := plainHeader{sender: s.account, senderG: s.gen.g, id: m.ID, sentAt: m.SentAt, seenG: to.Chain.G()}
	return sealPlain(to, h, nil, m.Body, &s.gen.sx)
}
