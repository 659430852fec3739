package store

import (
	"encoding/binary"
	"os"

	"github.com/ncruces/go-sqlite3"
	"github.com/ncruces/go-sqlite3/util/vfsutil"

	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/safefile"
)

// A database is unreadable without the few schema pages that locate its tables. They change only with the
// schema, so a copy is kept in a sidecar file for Salvage.

const (
	spareEnding   = "-schema"
	spareLabel    = "starling/v1/store-schema\x00"
	spareEach     = 8 + pageSize
	maxSparePages = 64
	interiorPage  = 5 // type of a page that points to others
)

// spare holds the copied pages, decrypted, by file offset.
type spare map[int64][]byte

// encode returns the encrypted sequence of offset u64 | page.
func (s spare) encode(key private.Key) []byte {
	var b []byte
	for at, page := range s {
		b = append(binary.BigEndian.AppendUint64(b, uint64(at)), page...)
	}
	return seal(key, spareLabel, b)
}

// decodeSpare decodes the output of encode. It returns nil for invalid input.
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

// page returns the copy of the page at an offset, or nil. In the first page it updates the page count to
// size, since the file may have grown, and clears the free list, which a reader does not need.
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

// pagesOf returns the database file of a connection.
func pagesOf(c *sqlite3.Conn) *pageFile {
	f, _ := vfsutil.UnwrapFile[*pageFile](c.Filename("").DatabaseFile())
	return f
}

// keepSpare checkpoints the log and copies the schema pages to path.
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
		todo = append(todo, pageOffset(head[8:])) // the rightmost child; the others are in cells
		for i := range int(binary.BigEndian.Uint16(head[3:])) {
			if cell := int(binary.BigEndian.Uint16(head[12+2*i:])); cell <= pageSize-4 {
				todo = append(todo, pageOffset(page[cell:]))
			}
		}
	}
	return safefile.Replace(path, s.encode(key))
}

// pageOffset converts an encoded page number, counted from 1, to a file offset.
func pageOffset(b []byte) int64 { return (int64(binary.BigEndian.Uint32(b)) - 1) * pageSize }

func loadSpare(path string, key private.Key) spare {
	b, err := os.ReadFile(path)
	if err != nil {
		return nil
	}
	return decodeSpare(key, b)
}
