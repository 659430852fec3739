package groups

import (
	"encoding/binary"
	"io"
	"time"

	"golang.org/x/crypto/chacha20poly1305"
	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// MaxBlob is the maximum size of an encrypted message.
const MaxBlob = 98_304

const (
	prefixSize  = 1 + 4 + 4 + 24
	messageHead = 33 + 16 + 8 + 8 + 32 + 3
	minBlob     = 256
)

// Message is a decrypted and verified group message.
type Message struct {
	Sender ident.AccountID
	ID     ident.MessageID
	SentAt unixms.Time // as claimed by the sender
	Body   []byte

	Generation ident.GroupGeneration
	Day        uint32 // of its key
	HeadIndex  uint64 // the sender's head of the log
	HeadHash   [32]byte
	Behind     bool // the sender knows commits that the reader does not: fetch the log
}

// blobSize returns the smallest bucket that holds n bytes.
func blobSize(n int) (int, error) {
	size, step := minBlob, minBlob
	for size < n {
		if size >= 4096 && size&(size-1) == 0 {
			step = size / 4
		}
		size += step
	}
	if size > MaxBlob {
		return 0, fault.New(fault.Invalid, "seal group message", "has %d bytes, want at most %d", n, MaxBlob)
	}
	return size, nil
}

// Seal encrypts a message from this account with today's key. Errors: Invalid (too long), Denied (the group
// has no first commit, or is disbanded), Internal (rng failed).
func (s *State) Seal(rng io.Reader, now time.Time, id ident.MessageID, body []byte) ([]byte, error) {
	return s.SealSent(rng, now, unixms.Of(now), id, body)
}

// SealSent is like Seal for a message that was written at sentAt. Errors: those of Seal; Invalid also for a
// time out of range.
func (s *State) SealSent(rng io.Reader, now time.Time, sentAt unixms.Time, id ident.MessageID,
	body []byte) ([]byte, error) {
	if sentAt < 0 || sentAt >= maxTimeMS {
		return nil, fault.New(fault.Invalid, "seal group message", "sent at %d ms, want 0 to %d",
			sentAt, int64(maxTimeMS-1))
	}
	if s.grant == nil || s.core.over {
		return nil, fault.New(fault.Denied, "seal group message", "the group has no first commit yet, or "+
			"is disbanded")
	}
	size, err := blobSize(prefixSize + messageHead + len(body) + 64 + 16)
	if err != nil {
		return nil, err
	}
	c := &s.chains[len(s.chains)-1]
	day := max(Day(now), c.day)
	key, err := c.key(day)
	if err != nil {
		return nil, err
	}
	defer key.wipe()
	prefix := binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32([]byte{formatVersion},
		uint32(c.g)), day)
	prefix = append(prefix, make([]byte, 24)...)
	if _, err := io.ReadFull(rng, prefix[9:]); err != nil {
		return nil, fault.Wrap(fault.Internal, "draw a salt", err)
	}
	index, sum := s.Head()
	var b cryptobyte.Builder
	b.AddBytes(s.self[:])
	b.AddBytes(id[:])
	b.AddUint64(uint64(sentAt))
	b.AddUint64(index)
	b.AddBytes(sum[:])
	b.AddUint24LengthPrefixed(func(b *cryptobyte.Builder) { b.AddBytes(body) })
	plain := b.BytesOrPanic()
	plain = append(plain, make([]byte, size-prefixSize-len(plain)-64-16)...)
	plain = append(plain, s.sign.sign(labelMessageSign, s.core.group[:], prefix, plain)...)
	a, aad, err := s.cipher(&key, c.g, day, prefix)
	if err != nil {
		return nil, err
	}
	return a.Seal(prefix, prefix[9:], plain, aad), nil
}

func (s *State) cipher(day *secret, g ident.GroupGeneration, d uint32, prefix []byte) (a interface {
	Seal(dst, nonce, plaintext, aad []byte) []byte
	Open(dst, nonce, ciphertext, aad []byte) ([]byte, error)
}, aad []byte, err error) {
	key := derive(day.b[:], prefix[9:], labelMessage, dayContext(s.core.group, g, d)...)
	defer key.wipe()
	a, err = chacha20poly1305.NewX(key.b[:])
	if err != nil {
		return nil, nil, fault.Wrap(fault.Internal, "seal group message", err)
	}
	return a, concat(labelMessage, s.core.group[:], prefix), nil
}

// GenerationOf returns the generation in a message's header, which is not authenticated.
func GenerationOf(blob []byte) ident.GroupGeneration {
	if len(blob) < minBlob || blob[0] != formatVersion {
		return 0
	}
	return ident.GroupGeneration(binary.BigEndian.Uint32(blob[1:]))
}

// Open decrypts and verifies a message. The caller must check that it was stored before its generation ended.
//
// Errors: Denied (the key is erased or unknown; the log may have to be applied first), Unauthenticated (not
// written by a member of its generation), Stale (the sender's log has forked; the message is returned too),
// Corrupt (malformed).
func (s *State) Open(blob []byte) (*Message, error) {
	if len(blob) < minBlob || len(blob) > MaxBlob || blob[0] != formatVersion {
		return nil, fault.New(fault.Corrupt, "open group message", "has %d bytes or another version",
			len(blob))
	}
	prefix := blob[:prefixSize:prefixSize]
	g, day := ident.GroupGeneration(binary.BigEndian.Uint32(prefix[1:])), binary.BigEndian.Uint32(prefix[5:])
	key, err := s.dayKey(g, day)
	if err != nil {
		return nil, err
	}
	defer key.wipe()
	a, aad, err := s.cipher(&key, g, day, prefix)
	if err != nil {
		return nil, err
	}
	plain, err := a.Open(nil, prefix[9:], blob[prefixSize:], aad)
	if err != nil {
		return nil, fault.New(fault.Denied, "open group message",
			"cannot be decrypted with the key of generation %d, day %d", g, day)
	}
	m, err := decodeMessage(plain)
	if err != nil {
		return nil, err
	}
	m.Generation, m.Day = g, day
	signer, ok := s.core.signer(m.Sender, g)
	signed := len(plain) - 64
	if !ok || !verify(signer, plain[signed:], labelMessageSign, s.core.group[:], prefix, plain[:signed]) {
		return nil, fault.New(fault.Unauthenticated, "open group message",
			"not signed by a member of generation %d", g)
	}
	if known, ok := s.headAt(m.HeadIndex); ok && known != m.HeadHash {
		return m, fault.New(fault.Stale, "open group message",
			"the sender's log forks at or before commit %d", m.HeadIndex)
	}
	m.Behind = m.HeadIndex > s.core.index
	return m, nil
}

func (s *State) dayKey(g ident.GroupGeneration, day uint32) (secret, error) {
	for i := range s.chains {
		if s.chains[i].g == g {
			return s.chains[i].key(day)
		}
	}
	return secret{}, fault.New(fault.Denied, "find day key", "no keys of generation %d", g)
}

func decodeMessage(plain []byte) (*Message, error) {
	s, m := cryptobyte.String(plain), new(Message)
	var at uint64
	var body cryptobyte.String
	if !s.CopyBytes(m.Sender[:]) || !s.CopyBytes(m.ID[:]) || !s.ReadUint64(&at) || at >= maxTimeMS ||
		!s.ReadUint64(&m.HeadIndex) ||
		!s.CopyBytes(m.HeadHash[:]) || !s.ReadUint24LengthPrefixed(&body) || len(s) < 64 ||
		!zeros(s[:len(s)-64]) {
		return nil, fault.New(fault.Corrupt, "open group message", "malformed")
	}
	m.SentAt, m.Body = unixms.Time(at), append([]byte(nil), body...)
	return m, nil
}
