package store

import (
	"encoding/binary"
	"errors"
	"hash/maphash"
	"io"
	"slices"

	"github.com/ncruces/go-sqlite3"
	"github.com/ncruces/go-sqlite3/util/vfsutil"
	"github.com/ncruces/go-sqlite3/vfs"
)

// The write-ahead log is a sequence of frames, each a short header and a page. A header with a non-zero
// database size ends a transaction. Layout: https://sqlite.org/fileformat.html#walformat
const (
	logHeadSize   = 32
	frameHeadSize = 24
	frameSize     = frameHeadSize + pageSize
	sizeAt        = 4 // offset in a frame header of the database size; 0 within a transaction
)

// logFile wraps the write-ahead log's file for two purposes.
//
// It verifies that each page read equals what was written, or what SQLite verified when it opened the log.
// Otherwise a checkpoint would copy a damaged page into the database as a valid one.
//
// It also writes each transaction at once. SQLite writes headers and pages separately, unaligned with the
// blocks of the encrypted file, so each write would read, decrypt, encrypt and write one or two blocks. The
// frame that ends a transaction is in the file when WriteAt returns.
type logFile struct {
	vfs.File
	raw  *gatherer // below the encryption
	seed maphash.Seed
	sums map[int64]uint64 // by page offset

	end   int64  // end of the data written since the log was restarted
	last  []byte // the bytes before end: the flushed part of the last block, then the buffer
	waits int    // unflushed bytes at the end of last
}

// maxWaits limits the buffered bytes of a large transaction.
const maxWaits = 64 * frameSize

func newLogFile(f vfs.File) *logFile {
	raw, _ := vfsutil.UnwrapFile[*gatherer](f)
	return &logFile{File: f, raw: raw, seed: maphash.MakeSeed(), sums: map[int64]uint64{}}
}

// pageIn returns the complete page, if any, in the bytes b at off, and the offset of that frame's page.
func pageIn(b []byte, off int64) (page []byte, at int64) {
	frame := (off - logHeadSize) / frameSize
	at = logHeadSize + frame*frameSize + frameHeadSize
	switch {
	case off == at && len(b) == pageSize:
		return b, at
	case off == at-frameHeadSize && len(b) == frameSize:
		return b[frameHeadSize:], at
	}
	return nil, at
}

func (f *logFile) ReadAt(b []byte, off int64) (int, error) {
	if err := f.flush(); err != nil {
		return 0, err
	}
	n, err := f.File.ReadAt(b, off)
	if n < len(b) && errors.Is(err, io.EOF) {
		clear(b[n:]) // a log truncated within a block ends at the previous frame: see mark.go
		n, err = len(b), nil
	}
	if page, at := pageIn(b, off); page != nil && err == nil {
		sum := maphash.Bytes(f.seed, page)
		if was, ok := f.sums[at]; ok && was != sum {
			return 0, sqlite3.IOERR_DATA
		}
		f.sums[at] = sum
	}
	return n, err
}

func (f *logFile) WriteAt(b []byte, off int64) (int, error) {
	page, at := pageIn(b, off)
	if off+int64(len(b)) > at {
		delete(f.sums, at) // even if the write fails
	}
	if err := f.write(b, off); err != nil {
		return 0, err
	}
	if page != nil {
		f.sums[at] = maphash.Bytes(f.seed, page)
	}
	return len(b), nil
}

func (f *logFile) write(b []byte, off int64) error {
	// SQLite writes the page of a new frame before its header, which gets a place in the buffer meanwhile.
	if len(b) == pageSize && off == f.end+frameHeadSize && f.atFrameEnd() {
		f.buffer(make([]byte, frameHeadSize))
		f.buffer(b)
		return nil
	}
	if len(b) == frameHeadSize && off == f.end-frameSize && f.waits >= frameSize {
		copy(f.last[len(f.last)-frameSize:], b)
		return f.flushIfDue()
	}
	if off != f.end || off == 0 {
		if err := f.flush(); err != nil {
			return err
		}
		f.last = f.last[:0]
	}
	if off < f.end { // the log restarts, or a transaction rewrites a page
		if off == 0 {
			f.end = int64(len(b))
		}
		_, err := f.File.WriteAt(b, off)
		return err
	}
	f.end = off
	f.buffer(b)
	return f.flushIfDue()
}

func (f *logFile) buffer(b []byte) {
	f.last = append(f.last, b...)
	f.end += int64(len(b))
	f.waits += len(b)
}

func (f *logFile) flushIfDue() error {
	if f.waits > maxWaits || f.endsTransaction() {
		return f.flush()
	}
	return nil
}

func (f *logFile) atFrameEnd() bool { return (f.end-logHeadSize)%frameSize == 0 }

// endsTransaction reports whether a commit frame is complete, so that SQLite may consider its transaction
// written. SQLite repeats that frame up to a sector boundary, and splits the write there.
func (f *logFile) endsTransaction() bool {
	if !f.atFrameEnd() {
		return false
	}
	return len(f.last) < frameSize || binary.BigEndian.Uint32(f.last[len(f.last)-frameSize+sizeAt:]) != 0
}

// flush writes the buffer. It pads the last block with zeros so that the block need not be read first; data
// after the end of the log is ignored.
func (f *logFile) flush() error {
	if f.waits == 0 {
		return nil
	}
	begin, n := f.end-int64(len(f.last)), len(f.last)
	rest := int(-f.end & (pageSize - 1))
	f.last = slices.Grow(f.last, rest)
	clear(f.last[n : n+rest])
	f.waits = 0
	if err := f.raw.gather(func() error {
		_, err := f.File.WriteAt(f.last[:n+rest], begin)
		return err
	}); err != nil {
		f.last = f.last[:0]
		return err
	}
	if full := n - (pageSize-rest)%pageSize; full > 0 {
		f.last = append(f.last[:0], f.last[full:]...)
	}
	return nil
}

func (f *logFile) Sync(flags vfs.SyncFlag) error {
	if err := f.flush(); err != nil {
		return err
	}
	return f.File.Sync(flags)
}

func (f *logFile) Size() (int64, error) {
	if err := f.flush(); err != nil {
		return 0, err
	}
	return f.File.Size()
}

func (f *logFile) Truncate(size int64) error {
	clear(f.sums)
	f.last, f.waits, f.end = f.last[:0], 0, min(f.end, size)
	return f.File.Truncate(size)
}
