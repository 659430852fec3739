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

// Sizes in bytes. A chunk with the request that stores it fills four large cells of a circuit, and a node
// answers several of this size at once.
const (
	ChunkSize  = 61 << 10 // of the padded file, but for the last chunk
	SealedSize = ChunkSize + chacha20poly1305.Overhead
	minPadded  = 1 << 10
	// MaxSize is the largest file there can be: 1 TiB.
	MaxSize = 1 << 40
)

const label = "starling/v1/file-chunk\x00"

// Padded is the Padmé length for n bytes: it leaks only O(log log n) bits of the size for at most 12 percent
// more.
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

// paddedFile is the length of what is sealed of a file.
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

// nonce is that of chunk i: the number, and whether it is the last.
func nonce(i int, last bool) []byte {
	n := make([]byte, chacha20poly1305.NonceSizeX)
	binary.BigEndian.PutUint32(n[len(n)-5:], uint32(i))
	if last {
		n[len(n)-1] = 1
	}
	return n
}

// Open opens sealed chunk i of a file of size bytes, over itself. Errors: Corrupt (it is not that chunk).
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
	chunk  []byte // what is not sealed yet: it may be the last
	n      int    // chunks that are
	size   uint64
	digest hash.Hash
}

// NewWriter makes a Writer of sealed chunks to out. The key must be random and seal nothing else.
func NewWriter(key private.Key, out io.Writer) *Writer {
	return &Writer{out: out, aead: aeadOf(key), chunk: make([]byte, 0, SealedSize), digest: sha256.New()}
}

// Write takes more of the file. Errors: Invalid (it is larger than MaxSize), those of what it writes to.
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

// Finish seals the rest, and returns the length of the file and its SHA-256. Errors: those of what it writes
// to.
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

// Reader gives a file back whose sealed chunks it reads in order.
type Reader struct {
	in     io.Reader
	key    private.Key
	size   uint64
	want   [sha256.Size]byte
	digest hash.Hash
	buf    []byte
	plain  []byte // what was opened and not read yet
	left   uint64 // of the file, not opened yet
	next   int
}

// NewReader makes a Reader of a file of size bytes with a SHA-256.
func NewReader(key private.Key, size uint64, digest [sha256.Size]byte, in io.Reader) *Reader {
	return &Reader{in: in, key: key, size: size, want: digest, digest: sha256.New(), left: size,
		buf: make([]byte, SealedSize)}
}

// Read returns the next bytes of the file, each checked. It ends with io.EOF only if the whole file is what
// was sent. Errors: Corrupt, those of what it reads from.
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
