package catalog

import (
	"bytes"
	"compress/flate"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"io"

	"golang.org/x/crypto/chacha20poly1305"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/sealedfile"
)

const (
	labelMailbox   = "starling/v1/history-backup-mailbox\x00"
	labelAuthority = "starling/v1/history-backup-authority\x00"
	labelChunk     = "starling/v1/history-backup-chunk\x00"
	labelKey       = "starling/v1/history-backup-key\x00"
)

// Plaintext bytes of a chunk.
const (
	smallChunk = 16<<10 - chacha20poly1305.Overhead // nodes take it even when they refuse files
	bulkChunk  = 61_440 - chacha20poly1305.Overhead // it fills whole BULK cells
	leastChunk = 256
)

// maxObject bounds an object, and the records that one decompresses to.
const maxObject = 32 << 20

// An Object is an encrypted byte string, stored as chunks in one volume.
type Object struct {
	Era    uint32 // its ID
	Volume uint32
	Size   uint32
	Bulk   bool     // it has the chunks of a file
	Key    [32]byte // random, and used for no other contents
}

// Format keeps the key out of logs.
func (o Object) Format(f fmt.State, _ rune) { fmt.Fprintf(f, "object %016x", o.ID()) }

func (o Object) valid() bool { return o.Size > 0 && o.Size <= maxObject && o.Volume < MaxVolumes }

// ID identifies o without revealing its key.
func (o Object) ID() uint64 {
	key := o.ChunkKey(0)
	return binary.BigEndian.Uint64(key[:])
}

func (o Object) chunkSize() int {
	if o.Bulk {
		return bulkChunk
	}
	return smallChunk
}

// Chunks returns the number of o's chunks.
func (o Object) Chunks() int { return (int(o.Size) + o.chunkSize() - 1) / o.chunkSize() }

// ChunkKey returns the key of chunk i in its volume.
func (o Object) ChunkKey(i int) [envelope.KeySize]byte {
	key := derive(o.Key, labelChunk, uint32(i))
	return [envelope.KeySize]byte(key[:])
}

// share returns the part of an object's data that chunk i has.
func (o Object) share(data []byte, i int) []byte {
	return data[i*o.chunkSize() : min((i+1)*o.chunkSize(), int(o.Size))]
}

func (o Object) cipher(i int) (aead cipher.AEAD, nonce []byte) {
	key := derive(o.Key, labelKey, uint32(i))
	aead, err := chacha20poly1305.New(key[:])
	if err != nil {
		panic("catalog: " + err.Error()) // only for a wrong length
	}
	return aead, make([]byte, chacha20poly1305.NonceSize)
}

// Seal returns chunk i of data, which has o.Size bytes.
func (o Object) Seal(data []byte, i int) []byte {
	share := o.share(data, i)
	plain := make([]byte, min(sealedfile.Padded(max(len(share), leastChunk)), o.chunkSize()))
	copy(plain, share)
	aead, nonce := o.cipher(i)
	return aead.Seal(nil, nonce, plain, nil)
}

// Open decrypts chunk i into its place in data, which has o.Size bytes. Errors: Corrupt.
func (o Object) Open(data []byte, i int, chunk []byte) error {
	aead, nonce := o.cipher(i)
	plain, err := aead.Open(nil, nonce, chunk, nil)
	if err != nil || len(plain) < len(o.share(data, i)) {
		return fault.New(fault.Corrupt, "open backup", "chunk %d of %v does not authenticate", i, o)
	}
	copy(o.share(data, i), plain)
	return nil
}

func derive(key [32]byte, label string, n uint32) [32]byte {
	b, err := hkdf.Key(sha256.New, key[:], nil, string(binary.BigEndian.AppendUint32([]byte(label), n)), 32)
	if err != nil {
		panic("catalog: hkdf: " + err.Error()) // only for outputs over 8,160 bytes
	}
	return [32]byte(b)
}

// A Compressor compresses the records of parts. Its tables are large, so it is worth reusing. The zero value is ready.
type Compressor struct{ w *flate.Writer }

// Compress returns the contents of an object with these records.
func (c *Compressor) Compress(records []byte) []byte {
	var out bytes.Buffer
	if c.w == nil {
		c.w, _ = flate.NewWriter(&out, flate.DefaultCompression) // the level is valid
	}
	c.w.Reset(&out)
	_, _ = c.w.Write(records) // a buffer does not fail
	_ = c.w.Close()
	return out.Bytes()
}

// Decompress reverses Compress. Errors: Corrupt.
func Decompress(data []byte) ([]byte, error) {
	records, err := io.ReadAll(io.LimitReader(flate.NewReader(bytes.NewReader(data)), maxObject+1))
	if err != nil || len(records) > maxObject {
		return nil, fault.New(fault.Corrupt, "read backup part", "malformed, or larger than %d bytes", maxObject)
	}
	return records, nil
}
