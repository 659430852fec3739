package store

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"sync"

	"github.com/ncruces/go-sqlite3"
	"github.com/ncruces/go-sqlite3/util/vfsutil"
	"github.com/ncruces/go-sqlite3/vfs"
	"github.com/ncruces/go-sqlite3/vfs/adiantum"
)

// What is read of the database is what was written. Adiantum encrypts a page as one block: whoever changes a
// bit of it makes noise of the whole page. So every page ends with zeros, which SQLite leaves alone, and a
// page that does not is damaged; noise passes once in 2^128. What this cannot see is an old version of a page
// in its place.

const vfsName = "starling"

// TestVFS is the name under which tests register a file system that fails, in place of the machine's.
const TestVFS = "starling-test"

// register is called before a database is opened.
var register = sync.OnceFunc(func() {
	encrypted := adiantum.Wrap(gathering{cmp.Or(vfs.Find(TestVFS), vfs.Find("")).(vfs.VFSFilename)}, nil)
	vfs.Register(vfsName, pages{encrypted.(vfs.VFSFilename)})
})

// tailSize is how many zeros end a page.
const tailSize = 16

// Layout of SQLite's files: https://sqlite.org/fileformat.html
const (
	pageSize   = 4096
	magic      = "SQLite format 3\x00"
	reservedAt = 20 // in the first page: how many bytes of each page are left alone
)

// pages is the file system that databases lie on: adiantum, and above it what finds damage.
type pages struct{ vfs.VFSFilename }

func (p pages) OpenFilename(name *vfs.Filename, flags vfs.OpenFlag) (vfs.File, vfs.OpenFlag, error) {
	f, out, err := p.VFSFilename.OpenFilename(name, flags)
	switch {
	case err != nil:
	case flags&vfs.OPEN_MAIN_DB != 0:
		f = &pageFile{File: f}
	case flags&vfs.OPEN_WAL != 0:
		f = newLogFile(f)
	}
	return f, out, err
}

// pageFile is a database whose pages end with zeros.
type pageFile struct {
	vfs.File
	judged bool
	plain  bool  // it is of an earlier version, whose pages hold data up to their end
	spare  spare // not nil: the file is being salvaged
}

// salvagedSize is the size that a file claims while it is salvaged. SQLite refuses a whole database that is
// shorter than its header says; this way only the missing pages count as damaged.
const salvagedSize = 1 << 40

func (f *pageFile) Size() (int64, error) {
	if f.spare != nil {
		return salvagedSize, nil
	}
	return f.File.Size()
}

func isPage(b []byte, off int64) bool { return len(b) == pageSize && off%pageSize == 0 }

// isPlain reports whether the file is of an earlier version. Noise is not.
func (f *pageFile) isPlain() bool {
	if !f.judged {
		var first [pageSize]byte
		n, _ := f.File.ReadAt(first[:], 0)
		f.judged = n > 0
		f.plain = bytes.HasPrefix(first[:], []byte(magic)) && first[reservedAt] == 0
	}
	return f.plain
}

func (f *pageFile) ReadAt(b []byte, off int64) (int, error) {
	n, err := f.File.ReadAt(b, off)
	if !isPage(b, off) || n == 0 && off == 0 && errors.Is(err, io.EOF) && f.spare == nil { // a new database
		return n, err
	}
	if f.isPlain() || n == pageSize && [tailSize]byte(b[pageSize-tailSize:]) == [tailSize]byte{} {
		return n, err
	}
	if size, serr := f.Size(); serr == nil {
		if page := f.spare.page(off, size); page != nil {
			return copy(b, page), nil
		}
	}
	return 0, sqlite3.IOERR_DATA
}

func (f *pageFile) WriteAt(b []byte, off int64) (int, error) {
	if isPage(b, off) && !f.isPlain() {
		clear(b[pageSize-tailSize:]) // SQLite neither reads nor keeps them
	}
	return f.File.WriteAt(b, off)
}

// DeviceCharacteristics has SQLite read whole pages only.
func (f *pageFile) DeviceCharacteristics() vfs.DeviceCharacteristic {
	return f.File.DeviceCharacteristics() &^ vfs.IOCAP_SUBPAGE_READ
}

// Pragma hands on the one that brings the key.
func (f *pageFile) Pragma(name, value string) (string, error) {
	return vfsutil.WrapPragma(f.File, name, value)
}

// Unwrap lets the log find the database's key.
func (f *pageFile) Unwrap() vfs.File { return f.File }
