package sealedfile

import (
	"io"

	"github.com/starling-swarm/starling/internal/private"
)

// NewSeeker returns a seekable reader of a file of size bytes whose sealed chunks are all in in. It
// authenticates each chunk, but does not verify the file's digest. Its errors are Corrupt and those of in.
func NewSeeker(key private.Key, size uint64, in io.ReaderAt) io.ReadSeeker {
	return io.NewSectionReader(&chunkReader{key: key, size: size, in: in, index: -1}, 0, int64(size))
}

// chunkReader caches the last chunk, so it is not safe for concurrent use.
type chunkReader struct {
	key   private.Key
	size  uint64
	in    io.ReaderAt
	index int
	plain []byte
}

// ReadAt relies on io.SectionReader to keep reads within the file. Errors: Corrupt, and those of r.in.
func (r *chunkReader) ReadAt(p []byte, off int64) (n int, err error) {
	for n < len(p) {
		at := off + int64(n)
		if i := int(at / ChunkSize); i != r.index {
			sealed := make([]byte, Length(r.size, i))
			if got, err := r.in.ReadAt(sealed, int64(i)*SealedSize); got < len(sealed) {
				return n, err
			}
			plain, err := Open(r.key, r.size, i, sealed)
			if err != nil {
				return n, err
			}
			r.index, r.plain = i, plain
		}
		n += copy(p[n:], r.plain[at%ChunkSize:])
	}
	return n, nil
}
