package history

import (
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"io"

	"golang.org/x/crypto/chacha20poly1305"
	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/sealedfile"
	"github.com/starling-swarm/starling/internal/unixms"
)

const (
	labelMailbox   = "starling/v1/history-mailbox\x00"
	labelAuthority = "starling/v1/history-authority\x00"
	labelKey       = "starling/v1/history-key\x00"
	labelChunk     = "starling/v1/history-chunk\x00"
	labelFiles     = "starling/v1/history-files\x00"
)

const (
	version = 1
	// withFiles is the version of a manifest that includes files.
	withFiles = 2
	// repair is the version of a manifest with Repair set.
	repair = 3
)

// TTL is how long the mailbox, its chunks and the manifest live at least, in seconds.
const TTL = 14 * 24 * 3600

// Manifest locates and decrypts a history. It must be sent only to the account's own devices.
type Manifest struct {
	To            ident.DeviceID // the device that joined
	From          ident.DeviceID
	Transfer      [16]byte    // random
	Seed          private.Key // random; the mailbox and key derive from it
	MadeAt        unixms.Time
	Messages      uint32 // the number that the sender plans to send
	Conversations uint32
	People        uint32
	Top           uint64 // no message has a higher Order
	FileBytes     uint64 // bytes of encrypted files included
	FilesLeft     uint32 // files omitted because of the limit
	// Repair marks the records that a Summary showed to be missing. All chunks are stored before the manifest is sent.
	Repair bool
}

// Format keeps the seed out of logs.
func (m Manifest) Format(f fmt.State, _ rune) {
	fmt.Fprintf(f, "history %x for device %s, %d messages", m.Transfer[:4], m.To, m.Messages)
}

// Encode returns the bytes of m.
func (m *Manifest) Encode() []byte {
	var b cryptobyte.Builder
	files := m.FileBytes > 0 || m.FilesLeft > 0
	switch {
	case m.Repair:
		b.AddUint8(repair)
	case files:
		b.AddUint8(withFiles)
	default:
		b.AddUint8(version)
	}
	b.AddBytes(m.To[:])
	b.AddBytes(m.From[:])
	b.AddBytes(m.Transfer[:])
	seed := m.Seed.Reveal()
	b.AddBytes(seed[:])
	b.AddUint64(uint64(m.MadeAt))
	b.AddUint32(m.Messages)
	b.AddUint32(m.Conversations)
	b.AddUint32(m.People)
	b.AddUint64(m.Top)
	if files || m.Repair {
		b.AddUint64(m.FileBytes)
		b.AddUint32(m.FilesLeft)
	}
	return b.BytesOrPanic()
}

// DecodeManifest parses the output of Encode. Errors: Corrupt.
func DecodeManifest(p []byte) (*Manifest, error) {
	s := cryptobyte.String(p)
	var v uint8
	var at uint64
	var seed [private.Size]byte
	m := new(Manifest)
	header := s.ReadUint8(&v) && v >= version && v <= repair &&
		s.CopyBytes(m.To[:]) && s.CopyBytes(m.From[:]) && s.CopyBytes(m.Transfer[:]) && s.CopyBytes(seed[:]) &&
		s.ReadUint64(&at) && at <= maxTime && s.ReadUint32(&m.Messages) && s.ReadUint32(&m.Conversations) &&
		s.ReadUint32(&m.People) && s.ReadUint64(&m.Top) && m.Top <= maxOrder
	if !header || !m.readFiles(&s, v) || !s.Empty() {
		return nil, fault.New(fault.Corrupt, "read history manifest", "malformed")
	}
	m.Seed, m.MadeAt, m.Repair = private.KeyOf(seed), unixms.Time(at), v == repair
	return m, nil
}

// readFiles reads the totals of the files, if version v has them.
func (m *Manifest) readFiles(s *cryptobyte.String, v uint8) bool {
	if v < withFiles {
		return true
	}
	if !s.ReadUint64(&m.FileBytes) || m.FileBytes > maxOrder || !s.ReadUint32(&m.FilesLeft) {
		return false
	}
	none := m.FileBytes == 0 && m.FilesLeft == 0
	return !none || v != withFiles // a manifest without files has the first version
}

// MailboxKey returns the key that signs the one-time mailbox's genesis. Its public key is the mailbox ID.
func (m *Manifest) MailboxKey() private.SigningKey { return m.signer(labelMailbox) }

// Authority returns the key that signs all requests after the genesis.
func (m *Manifest) Authority() private.SigningKey { return m.signer(labelAuthority) }

// Mailbox returns the mailbox that stores the chunks.
func (m *Manifest) Mailbox() ident.MailboxID { return ident.MailboxID(m.MailboxKey().Public()) }

// Files returns the manifest of the files that chunk i announces. They have their own mailbox and are
// encrypted like a history.
func (m *Manifest) Files(i uint32) *Manifest {
	files := *m
	files.Seed = private.KeyOf(m.derive(labelFiles + string(binary.BigEndian.AppendUint32(nil, i))))
	return &files
}

func (m *Manifest) signer(label string) private.SigningKey {
	return private.KeyOf(m.derive(label)).Signing()
}

func (m *Manifest) derive(label string) (out [32]byte) {
	seed := m.Seed.Reveal()
	b, err := hkdf.Key(sha256.New, seed[:], nil, label, len(out))
	if err != nil {
		panic("history: hkdf: " + err.Error()) // only for outputs over 8,160 bytes
	}
	copy(out[:], b)
	return out
}

// Sizes of a chunk: the overhead, and the smallest and largest padded length.
const (
	prefixSize = chacha20poly1305.NonceSizeX - 4 - 1
	overhead   = 1 + 1 + prefixSize + chacha20poly1305.Overhead + 3
	minChunk   = 1_024
	// MaxRecords is the maximum size of a chunk's records, which fills the largest envelope.
	MaxRecords = envelope.MaxBody - overhead
	// PiecesTarget is the size of a chunk's file pieces at which the chunk fills whole BULK cells.
	PiecesTarget = 61_440 - overhead
	// MaxChunks bounds a history.
	MaxChunks = 1 << 20
)

const flagLast = 1

// ChunkKey returns the key of chunk i in namespace blobs.
func ChunkKey(i uint32) (k [envelope.KeySize]byte) {
	binary.BigEndian.PutUint32(k[12:], i)
	return k
}

// ChunkIndex parses the output of ChunkKey; false for any other key.
func ChunkIndex(k [envelope.KeySize]byte) (uint32, bool) {
	i := binary.BigEndian.Uint32(k[12:])
	return i, k == ChunkKey(i) && i < MaxChunks
}

// Chunk is a part of a history.
type Chunk struct {
	Index   uint32 // below MaxChunks
	Last    bool   // the final chunk
	Records []byte // at most MaxRecords
}

// Seal returns the body of a chunk. The prefix of the nonce is new each time, so a chunk may be sealed again
// with other contents. Errors: Invalid (too many bytes or chunks), Internal (rng failed).
func (m *Manifest) Seal(rng io.Reader, account ident.AccountID, c Chunk) ([]byte, error) {
	records := c.Records
	if len(records) > MaxRecords || c.Index >= MaxChunks {
		return nil, fault.New(fault.Invalid, "seal history chunk", "has %d bytes, want at most %d",
			len(records), MaxRecords)
	}
	size := sealedfile.Padded(max(overhead+len(records), minChunk))
	out := make([]byte, 2+prefixSize, size)
	out[0] = version
	if c.Last {
		out[1] = flagLast
	}
	if _, err := io.ReadFull(rng, out[2:]); err != nil {
		return nil, fault.Wrap(fault.Internal, "draw a nonce", err)
	}
	plain := make([]byte, size-overhead+3)
	plain[0], plain[1], plain[2] = byte(len(records)>>16), byte(len(records)>>8), byte(len(records))
	copy(plain[3:], records)
	aead, nonce, aad := m.cipher(account, c.Index, out)
	return aead.Seal(out, nonce, plain, aad), nil
}

// Open returns the records of chunk i and whether it is the last one. Errors: Corrupt.
func (m *Manifest) Open(account ident.AccountID, i uint32,
	body []byte) (records []byte, last bool, err error) {
	bad := func(why string) ([]byte, bool, error) {
		return nil, false, fault.New(fault.Corrupt, "open history chunk", "chunk %d %s", i, why)
	}
	if len(body) < overhead || len(body) > envelope.MaxBody || body[0] != version || body[1] > flagLast {
		return bad("not a chunk of a supported version")
	}
	aead, nonce, aad := m.cipher(account, i, body)
	plain, err := aead.Open(nil, nonce, body[2+prefixSize:], aad)
	if err != nil {
		return bad("does not open")
	}
	n := int(plain[0])<<16 | int(plain[1])<<8 | int(plain[2])
	if n > len(plain)-3 {
		return bad("is malformed inside")
	}
	for _, c := range plain[3+n:] {
		if c != 0 {
			return bad("is malformed inside")
		}
	}
	return plain[3 : 3+n], body[1] == flagLast, nil
}

// cipher returns the AEAD, nonce and associated data of chunk i. head begins with its version, flags and prefix.
func (m *Manifest) cipher(account ident.AccountID, i uint32, head []byte) (aead interface {
	Seal(dst, nonce, plaintext, additionalData []byte) []byte
	Open(dst, nonce, ciphertext, additionalData []byte) ([]byte, error)
}, nonce, aad []byte) {
	key := m.derive(labelKey)
	aead, err := chacha20poly1305.NewX(key[:])
	if err != nil {
		panic("history: " + err.Error()) // only for a wrong length
	}
	nonce = append(make([]byte, 0, chacha20poly1305.NonceSizeX), head[2:2+prefixSize]...)
	nonce = append(binary.BigEndian.AppendUint32(nonce, i), head[1])
	aad = append([]byte(labelChunk), account[:]...)
	return aead, nonce, append(aad, m.Transfer[:]...)
}
