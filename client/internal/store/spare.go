package store

import (
	"encoding/binary"
	"os"

	"github.com/ncruces/go-sqlite3"
	"github.com/ncruces/go-sqlite3/util/vfsutil"

	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/safefile"
)

// Without the few pages that say where its tables begin nothing of a database can be read. They change only
// when its tables do, so a copy lies beside it, for Salvage.

const (
	spareEnding   = "-schema"
	spareLabel    = "starling/v1/store-schema\x00"
	spareEach     = 8 + pageSize
	maxSparePages = 64
	interiorPage  = 5 // type of a page that points to others
)

// spare is the copy: pages by their place, as SQLite sees them.
type spare map[int64][]byte

// encode returns the pages, each behind its place u64, sealed.
func (s spare) encode(key private.Key) []byte {
	var b []byte
	for at, page := range s {
		b = append(binary.BigEndian.AppendUint64(b, uint64(at)), page...)
	}
	return seal(key, spareLabel, b)
}

// decodeSpare reads a copy; nil for anything else.
func decodeSpare(key private.Key, b []byte) spare {
	b = unseal(key, spareLabel, b)
	if len(b)%spareEach != 0 || len(b) > maxSparePages*spareEach {
		return nil
	}
	s := spare{}
	for ; len(b) > 0; b = b[spareEach:] {
		s[int64(binary.BigEndian.Uint64(b))] = b[8:spareEach]
	}
	return s
}

// page returns the page at a place of a file of a size; nil if it is not in the copy. The first page counts
// those of the file: it may have grown since, and a list of free pages is of no use to who only reads.
func (s spare) page(at, size int64) []byte {
	page := s[at]
	if at != 0 || page == nil {
		return page
	}
	binary.BigEndian.PutUint32(page[28:], uint32(size/pageSize))
	copy(page[92:96], page[24:28])
	clear(page[32:40])
	return page
}

// pagesOf returns the file that a connection's database lies in.
func pagesOf(c *sqlite3.Conn) *pageFile {
	f, _ := vfsutil.UnwrapFile[*pageFile](c.Filename("").DatabaseFile())
	return f
}

// keepSpare copies the pages that hold the list of tables, once everything is in the database itself.
func keepSpare(c *sqlite3.Conn, path string, key private.Key) error {
	if _, _, err := c.WALCheckpoint("", sqlite3.CHECKPOINT_TRUNCATE); err != nil {
		return err
	}
	f := pagesOf(c)
	s := spare{}
	for todo := []int64{0}; len(todo) > 0 && len(s) < maxSparePages; todo = todo[1:] {
		page := make([]byte, pageSize)
		if _, err := f.ReadAt(page, todo[0]); err != nil {
			return err
		}
		s[todo[0]] = page
		head := page
		if todo[0] == 0 {
			head = page[100:]
		}
		if head[0] != interiorPage {
			continue
		}
		todo = append(todo, pageOffset(head[8:])) // of the last; the others are in cells
		for i := range int(binary.BigEndian.Uint16(head[3:])) {
			if cell := int(binary.BigEndian.Uint16(head[12+2*i:])); cell <= pageSize-4 {
				todo = append(todo, pageOffset(page[cell:]))
			}
		}
	}
	return safefile.Replace(path, s.encode(key))
}

// pageOffset reads the number of a page, which are counted from 1.
func pageOffset(b []byte) int64 { return (int64(binary.BigEndian.Uint32(b)) - 1) * pageSize }

func loadSpare(path string, key private.Key) spare {
	b, err := os.ReadFile(path)
	if err != nil {
		return nil
	}
	return decodeSpare(key, b)
}
