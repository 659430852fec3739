package sealedfile

import (
	"crypto/cipher"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"hash"
	"io"

	"golang.org/x/crypto/chacha20poly1305"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/private"
)

// Sizes in bytes. A chunk and the request that stores it fill four BULK cells, and a node can have several
// responses of this size pending on a circuit.
const (
	ChunkSize  = 61 << 10 // of the padded file; the last chunk may be shorter
	SealedSize = ChunkSize + chacha20poly1305.Overhead
	minPadded  = 1 << 10
	// MaxSize is the maximum size of a file: 1 TiB.
	MaxSize = 1 << 40
)

const label = "starling/v1/file-chunk\x00"

// Padded returns the Padmé length for n bytes, which leaks O(log log n) bits of the size and adds at most 12 %.
func Padded(n int) int { return int(padded(int64(n))) }

func padded(n int64) int64 {
	e := log2(n)
	low := int64(1)<<max(e-log2(int64(e))-1, 0) - 1
	return (n + low) &^ low
}

func log2(n int64) (e int) {
	for ; n > 1; n >>= 1 {
		e++
	}
	return e
}

// paddedFile returns the padded plaintext length of a file of size bytes.
func paddedFile(size uint64) uint64 { return max(uint64(padded(int64(size))), minPadded) }

// Chunks returns how many chunks a file of size bytes, at most MaxSize, has.
func Chunks(size uint64) int { return int((paddedFile(size) + ChunkSize - 1) / ChunkSize) }

// Length returns the length of sealed chunk i of a file of size bytes.
func Length(size uint64, i int) int {
	if i < Chunks(size)-1 {
		return SealedSize
	}
	return int(paddedFile(size)-uint64(i)*ChunkSize) + chacha20poly1305.Overhead
}

func aeadOf(key private.Key) cipher.AEAD {
	k := key.Reveal()
	aead, err := chacha20poly1305.NewX(k[:])
	if err != nil {
		panic("sealedfile: " + err.Error()) // only for a wrong length
	}
	return aead
}

// nonce returns the nonce of chunk i, which encodes its index and whether it is the last.
func nonce(i int, last bool) []byte {
	n := make([]byte, chacha20poly1305.NonceSizeX)
	binary.BigEndian.PutUint32(n[len(n)-5:], uint32(i))
	if last {
		n[len(n)-1] = 1
	}
	return n
}

// Open decrypts sealed chunk i of a file of size bytes, in place. Errors: Corrupt (authentication failed).
func Open(key private.Key, size uint64, i int, sealed []byte) ([]byte, error) {
	if len(sealed) == Length(size, i) {
		if plain, err := aeadOf(key).Open(sealed[:0], nonce(i, i == Chunks(size)-1), sealed,
			[]byte(label)); err == nil {
			return plain, nil
		}
	}
	return nil, corrupt("chunk %d is corrupt (authentication failed)", i)
}

func corrupt(format string, args ...any) error {
	return fault.New(fault.Corrupt, "open file", format, args...)
}

// Writer seals a file.
type Writer struct {
	out    io.Writer
	aead   cipher.AEAD
	chunk  []byte // buffered plaintext, which may turn out to be the last chunk
	n      int    // chunks sealed so far
	size   uint64
	digest hash.Hash
}

// NewWriter returns a Writer of sealed chunks to out. The key must be random and seal nothing else.
func NewWriter(key private.Key, out io.Writer) *Writer {
	return &Writer{out: out, aead: aeadOf(key), chunk: make([]byte, 0, SealedSize), digest: sha256.New()}
}

// Write appends p to the file. Errors: Invalid (the file exceeds MaxSize), those of the underlying writer.
func (w *Writer) Write(p []byte) (int, error) {
	if w.size += uint64(len(p)); w.size > MaxSize {
		return 0, fault.New(fault.Invalid, "seal file", "the file has more than %d bytes", uint64(MaxSize))
	}
	w.digest.Write(p)
	return len(p), w.add(p)
}

func (w *Writer) add(p []byte) error {
	for len(p) > 0 {
		if len(w.chunk) == ChunkSize {
			if err := w.seal(false); err != nil {
				return err
			}
		}
		n := min(len(p), ChunkSize-len(w.chunk))
		w.chunk, p = append(w.chunk, p[:n]...), p[n:]
	}
	return nil
}

func (w *Writer) seal(last bool) error {
	_, err := w.out.Write(w.aead.Seal(w.chunk[:0], nonce(w.n, last), w.chunk, []byte(label)))
	w.chunk = w.chunk[:0]
	w.n++
	return err
}

// Finish pads and seals the rest, and returns the file's length and SHA-256. Errors: those of the underlying
// writer.
func (w *Writer) Finish() (size uint64, digest [sha256.Size]byte, err error) {
	var zeros [4 << 10]byte
	for left := paddedFile(w.size) - w.size; left > 0 && err == nil; {
		n := min(left, uint64(len(zeros)))
		err = w.add(zeros[:n])
		left -= n
	}
	if err == nil {
		err = w.seal(true)
	}
	return w.size, [sha256.Size]byte(w.digest.Sum(nil)), err
}

// Reader decrypts a file from its sealed chunks, which it reads in order.
type Reader struct {
	in     io.Reader
	key    private.Key
	size   uint64
	want   [sha256.Size]byte
	digest hash.Hash
	buf    []byte
	plain  []byte // decrypted and not yet read
	left   uint64 // bytes of the file not yet decrypted
	next   int
}

// NewReader returns a Reader of a file of size bytes with the given SHA-256 digest.
func NewReader(key private.Key, size uint64, digest [sha256.Size]byte, in io.Reader) *Reader {
	return &Reader{in: in, key: key, size: size, want: digest, digest: sha256.New(), left: size,
		buf: make([]byte, SealedSize)}
}

// Read returns the next authenticated bytes of the file. It returns io.EOF only if the file's digest matches.
// Errors: Corrupt, those of the underlying reader.
func (r *Reader) Read(p []byte) (int, error) {
	for len(r.plain) == 0 {
		if r.next == Chunks(r.size) {
			if [sha256.Size]byte(r.digest.Sum(nil)) != r.want {
				return 0, corrupt("the file's digest does not match the one that was sent")
			}
			return 0, io.EOF
		}
		sealed := r.buf[:Length(r.size, r.next)]
		if _, err := io.ReadFull(r.in, sealed); errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			return 0, corrupt("the file is truncated in chunk %d", r.next)
		} else if err != nil {
			return 0, err
		}
		plain, err := Open(r.key, r.size, r.next, sealed)
		if err != nil {
			return 0, err
		}
		n := min(r.left, uint64(len(plain)))
		for _, b := range plain[n:] {
			if b != 0 {
				return 0, corrupt("the file is longer than its declared size")
			}
		}
		r.plain, r.left = plain[:n], r.left-n
		r.digest.Write(r.plain)
		r.next++
	}
	n := copy(p, r.plain)
	r.plain = r.plain[n:]
	return n, nil
}
