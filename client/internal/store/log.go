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

// The log is a row of frames: a short head, then a page. Heads that say how large the database is now end a
// transaction. Layout: https://sqlite.org/fileformat.html#walformat
const (
	logHeadSize   = 32
	frameHeadSize = 24
	frameSize     = frameHeadSize + pageSize
	sizeAt        = 4 // in the head of a frame: pages of the database after a transaction; 0: it goes on
)

// logFile is the log as SQLite sees it. It differs from the file below in two ways.
//
// It gives back the pages that were written to it, or that SQLite verified when it opened it; otherwise a
// checkpoint would put a damaged page into the database as a good one.
//
// And it writes a transaction at once. SQLite writes head after page after head, none of which begins where a
// block of the encrypted file does, so that each of them would have one or two blocks read, decrypted,
// encrypted and written. What ends a transaction is in the file when WriteAt returns.
type logFile struct {
	vfs.File
	raw  *gatherer // below the encryption
	seed maphash.Seed
	sums map[int64]uint64 // by the page's place

	end   int64  // of what was written since the log began anew
	last  []byte // what lies before end: the part of a block that is in the file already, and what waits
	waits int    // bytes at the end of last that are not in the file
}

// maxWaits bounds what waits of a large transaction.
const maxWaits = 64 * frameSize

func newLogFile(f vfs.File) *logFile {
	raw, _ := vfsutil.UnwrapFile[*gatherer](f)
	return &logFile{File: f, raw: raw, seed: maphash.MakeSeed(), sums: map[int64]uint64{}}
}

// pageIn returns the page that b, read or written at off, holds as a whole, and the place of the page that
// begins or goes on there.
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
		clear(b[n:]) // a log that ends within a block ends with the frame before: see mark.go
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
		delete(f.sums, at) // also if the write fails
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
	if off != f.end || off == 0 {
		if err := f.flush(); err != nil {
			return err
		}
		f.last = f.last[:0]
	}
	if off < f.end { // the log begins anew, or a transaction writes a page again
		if off == 0 {
			f.end = int64(len(b))
		}
		_, err := f.File.WriteAt(b, off)
		return err
	}
	f.last, f.end, f.waits = append(f.last, b...), off+int64(len(b)), f.waits+len(b)
	if f.waits > maxWaits || f.endsTransaction() {
		return f.flush()
	}
	return nil
}

// endsTransaction reports whether SQLite may take a transaction for written now: a frame that ends one is
// whole. SQLite repeats that frame up to where a sector of the disk ends, and writes it in two parts there.
func (f *logFile) endsTransaction() bool {
	if (f.end-logHeadSize)%frameSize != 0 {
		return false
	}
	return len(f.last) < frameSize || binary.BigEndian.Uint32(f.last[len(f.last)-frameSize+sizeAt:]) != 0
}

// flush writes what waits. Zeros fill the last block, so that nothing of it has to be read: behind the end of
// the log is nothing that counts.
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
