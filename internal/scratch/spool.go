package scratch

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"io"
	"os"

	"github.com/starling-swarm/starling/internal/fault"
)

// inMemory is the number of bytes that a Spool holds without a file.
const inMemory = 256 << 10

// A Spool holds a stream so that it can be read again and at any offset. What does not fit into memory goes to
// a temporary file, encrypted with a key that is never stored. The caller must call Close.
type Spool struct {
	Max int64  // bytes
	Dir string // for the file; "": the temporary directory

	head       []byte
	file       *os.File // the bytes after head
	key        cipher.Block
	size, read int64
}

// Write appends b. Errors: Limited (more than Max bytes), those of the file system.
func (s *Spool) Write(b []byte) (int, error) {
	if int64(len(b)) > s.Max-s.size {
		return 0, fault.New(fault.Limited, "", "it is larger than %d bytes", s.Max)
	}
	n := min(len(b), inMemory-len(s.head))
	s.head, s.size = append(s.head, b[:n]...), s.size+int64(n)
	if n == len(b) {
		return n, nil
	}
	if s.file == nil {
		f, err := os.CreateTemp(s.Dir, "starling.spool")
		if err != nil {
			return n, err
		}
		_ = os.Remove(f.Name()) // fails on Windows, where Close does it
		key := make([]byte, 32)
		rand.Read(key)
		s.file = f
		s.key, _ = aes.NewCipher(key)
	}
	sealed := make([]byte, len(b)-n)
	s.xor(sealed, b[n:], s.size-inMemory)
	written, err := s.file.Write(sealed)
	s.size += int64(written)
	return n + written, err
}

// xor encrypts or decrypts the bytes at an offset of the file.
func (s *Spool) xor(dst, src []byte, at int64) {
	stream := cipher.NewCTR(s.key, binary.BigEndian.AppendUint64(make([]byte, 8), uint64(at/aes.BlockSize)))
	skipped := make([]byte, at%aes.BlockSize)
	stream.XORKeyStream(skipped, skipped)
	stream.XORKeyStream(dst, src)
}

// Size returns the number of bytes written.
func (s *Spool) Size() int64 { return s.size }

// ReadAt implements io.ReaderAt.
func (s *Spool) ReadAt(b []byte, at int64) (int, error) {
	n := copy(b, s.head[min(at, int64(len(s.head))):])
	if n == len(b) {
		return n, nil
	}
	if s.file == nil {
		return n, io.EOF
	}
	at += int64(n) - inMemory
	more, err := s.file.ReadAt(b[n:], at)
	s.xor(b[n:n+more], b[n:n+more], at)
	return n + more, err
}

// Read reads from the start of the stream.
func (s *Spool) Read(b []byte) (int, error) {
	n, err := s.ReadAt(b, s.read)
	s.read += int64(n)
	return n, err
}

// Close removes the file.
func (s *Spool) Close() error {
	if s.file == nil {
		return nil
	}
	err := s.file.Close()
	if removeErr := os.Remove(s.file.Name()); !errors.Is(removeErr, os.ErrNotExist) {
		err = errors.Join(err, removeErr)
	}
	return err
}
