package account

import (
	"crypto/hmac"
	"crypto/hpke"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Incoming is an opened message.
type Incoming struct {
	Sender   ident.AccountID
	SenderG  ident.Generation
	ID       ident.MessageID
	SentAt   unixms.Time      // according to the sender
	SeenG    ident.Generation // the highest generation of this account that the sender knows
	Body     []byte
	Key      DayVersion   // the day key that opened it
	Verified bool         // a generation of Chain wrote it, and still counted when it was stored
	Late     bool         // keys of the sender wrote it that no longer counted, or that Chain excludes
	Chain    *Chain       // the sender's chain, including the message's certificates; nil if unknown
	Events   []Event      // changes to the sender's chain that the message revealed
	Record   *EpochRecord // the sender's day record, if included and signed by Chain's head
	Link     *LinkRequest // set if a new device of this account asks to join; Body is then nil
}

// opened is a decrypted plaintext whose sender is not checked yet.
type opened struct {
	plainHeader
	introduction
	body []byte

	keys                     *dayKeys
	version                  DayVersion
	storedAt                 unixms.Time
	export, info, enc, plain []byte
	tag                      []byte
}

// Open decrypts an inbox envelope. chainOf returns a sender's pinned chain, or nil. If the sender's certificates
// are missing, the message is returned with Verified false: fetch them and call Open again, or keep it as a
// request.
//
// Errors: NotFound (no key of this device opens it), Unauthenticated (the sender's authentication does not match
// that chain), Corrupt (the envelope or its plaintext is malformed).
func (s *State) Open(e envelope.Envelope, chainOf func(ident.AccountID) *Chain) (*Incoming, error) {
	return s.Finish(s.Trial(e), chainOf)
}

// Trial splits Open into three steps, for many envelopes. State.Trial finds the keys; Decrypt does most of the
// work and needs no State, so it can run in parallel; State.Finish does the rest.
type Trial struct {
	private.Redacted
	envelope envelope.Envelope
	untried  []opened // with their keys, the likeliest first
	opened   *opened  // nil: not yet, or no key opens it
	plain    []byte
	err      error
}

// Trial begins to open an inbox envelope.
func (s *State) Trial(e envelope.Envelope) *Trial {
	t := &Trial{envelope: e}
	if len(e.Body) < minBlob || len(e.Body) > MaxBlob || e.Body[0] != blobVersion {
		t.err = fault.New(fault.Corrupt, "open message", "unsupported version")
		return t
	}
	for _, v := range s.candidates(e) {
		if keys, ok := s.dayKeys(v); ok {
			t.untried = append(t.untried, opened{keys: keys, version: v, info: messageInfo(s.account, v),
				enc: e.Body[1 : 1+kemEncSize], storedAt: e.StoredAt})
		}
	}
	return t
}

// Decrypt tries the candidate keys. Further calls do nothing.
func (t *Trial) Decrypt() {
	for ; len(t.untried) > 0 && t.opened == nil; t.untried = t.untried[1:] {
		o := &t.untried[0]
		r, err := hpke.NewRecipient(o.enc, o.keys.kem.key, hpke.HKDFSHA256(), hpke.ChaCha20Poly1305(), o.info)
		if err == nil {
			t.plain, err = r.Open([]byte{blobVersion}, t.envelope.Body[1+kemEncSize:])
		}
		if err != nil {
			continue // the usual outcome of a trial with another day's key
		}
		t.opened = o
		if o.export, err = r.Export(labelMessageExport, 32); err != nil {
			t.err = fault.Wrap(fault.Internal, "open message", err)
		}
	}
}

// Finish completes a Trial, calling Decrypt if necessary. Errors: those of Open.
func (s *State) Finish(t *Trial, chainOf func(ident.AccountID) *Chain) (*Incoming, error) {
	t.Decrypt()
	switch {
	case t.err != nil:
		return nil, t.err
	case t.opened == nil:
		return nil, fault.New(fault.NotFound, "open message", "no key decrypts envelope %d", t.envelope.Seq)
	}
	if err := s.decode(t.opened, t.plain); err != nil {
		return nil, err
	}
	return s.authenticate(t.opened, chainOf)
}

// candidates lists the day keys that the envelope can be sealed to, the likeliest first: the generation
// follows from its sequence number, the days from the time of storing, give or take an hour.
func (s *State) candidates(e envelope.Envelope) []DayVersion {
	g := ident.Generation(0)
	for _, l := range s.log {
		if l.Seq < e.Seq {
			g = l.Cert.G
		}
	}
	if g == 0 || e.StoredAt < 2*dayMS || e.StoredAt > maxTimeMS {
		return nil
	}
	var out []DayVersion
	day := uint32(e.StoredAt / dayMS)
	for _, d := range [...]uint32{day, day - 1, day + 1, day - 2} {
		if validFrom(d)-graceMS <= e.StoredAt && e.StoredAt < validTo(d)+graceMS {
			out = append(out, DayVersion{g, d})
		}
	}
	return out
}

// decode parses a plaintext. Anyone can produce a valid AEAD for a public day key, so it is untrusted input.
func (s *State) decode(o *opened, plain []byte) error {
	bad := fault.New(fault.Corrupt, "open message", "malformed inside")
	if len(plain) < headerSize+5+tagSize {
		return bad
	}
	cut := len(plain) - tagSize
	o.plain, o.tag = plain[:cut], plain[cut:]
	in := cryptobyte.String(o.plain)
	var sent uint64
	var certs, body cryptobyte.String
	if !in.CopyBytes(o.sender[:]) || !in.ReadUint32((*uint32)(&o.senderG)) || !in.CopyBytes(o.id[:]) ||
		!in.ReadUint64(&sent) || sent > maxTimeMS ||
		!in.ReadUint32((*uint32)(&o.seenG)) || !in.ReadUint16LengthPrefixed(&certs) ||
		!in.ReadUint24LengthPrefixed(&body) {
		return bad
	}
	for _, c := range in {
		if c != 0 {
			return bad
		}
	}
	o.sentAt, o.body = unixms.Time(sent), body
	if certs.Empty() {
		return nil
	}
	if s.came == nil || string(certs) != s.came.raw {
		c, err := readIntroduction(certs)
		if err != nil {
			return bad
		}
		s.came = c
	}
	o.introduction = *s.came
	return nil
}

// introduction holds the sender's keys that a message carries for a recipient who may not have them.
type introduction struct {
	raw    string
	certs  []*Cert
	record *EpochRecord // nil: there is none
}

func readIntroduction(b cryptobyte.String) (*introduction, error) {
	i := &introduction{raw: string(b)}
	var err error
	var record cryptobyte.String
	if i.certs, err = readCerts(&b, MaxLinks); err != nil {
		return nil, err
	}
	if !b.ReadUint16LengthPrefixed(&record) || !b.Empty() {
		return nil, fault.New(fault.Corrupt, "decode introduction", "it is malformed")
	}
	if !record.Empty() {
		i.record, err = DecodeEpochRecord(record)
	}
	return i, err
}

func (s *State) authenticateLink(o *opened, in *Incoming) (*Incoming, error) {
	bad := func(why string) (*Incoming, error) {
		return nil, fault.New(fault.Unauthenticated, "open link request", "%s", why)
	}
	if o.sender != s.account || len(o.certs) > 0 {
		return bad("not from this account")
	}
	if !hmac.Equal(o.tag, messageTag(nil, o.export, o.info, o.enc, o.plain)) {
		return bad("wrong authentication")
	}
	l, err := DecodeLinkRequest(s.account, o.body)
	if err != nil {
		return nil, err
	}
	if l.Mailbox != s.mailbox || l.G != o.version.G {
		return bad("the request is for another mailbox or generation")
	}
	in.Link, in.Body, in.Verified = l, nil, true
	return in, nil
}
