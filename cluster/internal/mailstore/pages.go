package mailstore

import (
	"bytes"
	"encoding/binary"
	"io"

	"github.com/starling-swarm/starling/internal/fault"
)

// bbolt trusts the pages that it reads. One damaged number can make it panic, even in its own goroutines, loop
// forever, or return data from a freed page. This file validates every page before bbolt opens the database.
//
// A page is id u64 | flags u16 | count u16 | overflow u32 | count elements of 16 bytes | their keys and values,
// without a gap. Integers are in native byte order. An element is, on a branch, position u32 | key size u32 |
// page u64, and on a leaf flags u32 | position u32 | key size u32 | value size u32, where the position counts
// from the element's own start.
const (
	pageHeader  = 16
	elementSize = 16
	branchPage  = 1
	leafPage    = 2
	bucketRow   = 1 // flag of a row of the root tree that holds a bucket: root page u64 | sequence u64
	bucketHead  = 16

	// maxDepth is far more than the trees of a file need.
	maxDepth = 32
	// maxPage bounds the size of a page including its overflow pages. It is well above the largest row.
	maxPage = 8 * maxValue
)

// pages reads the trees of one bbolt file.
type pages struct {
	file   io.ReaderAt
	before func(bytes int) error // called before each read; its error ends the walk
	size   int                   // of a page
	end    uint64                // the first page that does not belong to the file
	seen   []bool                // by page number: already visited
	depth  int
	levels [maxDepth]struct { // reusable buffers for each depth
		page     []byte
		elements []element
	}
}

type element struct {
	key, value []byte
	flags      uint32 // of a leaf
	page       uint64 // of a branch
}

func damagedPage(id uint64, format string, args ...any) *fault.Error {
	return fault.New(fault.Corrupt, "read mailbox store", "page %d "+format, append([]any{id}, args...)...)
}

// buckets calls row for every row of every bucket below the page root, in order.
func (p *pages) buckets(root uint64, row func(bucket, key, value []byte) error) error {
	return p.tree(root, nil, nil, func(b element) error {
		if b.flags != bucketRow || len(b.value) < bucketHead {
			return damagedPage(root, "has a row %x that is not a bucket", b.key)
		}
		inBucket := func(e element) error {
			if e.flags != 0 {
				return damagedPage(root, "has a bucket %x with a row of flags %x", b.key, e.flags)
			}
			return row(b.key, e.key, e.value)
		}
		if top := binary.NativeEndian.Uint64(b.value); top != 0 {
			return p.tree(top, nil, nil, inBucket)
		}
		return p.page(0, b.value[bucketHead:], nil, nil, inBucket) // a small bucket is stored inline
	})
}

// tree calls row for the rows of the page id and of all below it. Keys must be at least from, and below to
// unless that is nil.
func (p *pages) tree(id uint64, from, to []byte, row func(element) error) error {
	page, err := p.read(id)
	if err != nil {
		return err
	}
	return p.page(id, page, from, to, row)
}

func (p *pages) page(id uint64, page, from, to []byte, row func(element) error) error {
	elements, leaf, err := p.elements(id, page)
	if err != nil {
		return err
	}
	p.depth++
	defer func() { p.depth-- }()
	for i, e := range elements {
		next := to
		if i+1 < len(elements) {
			next = elements[i+1].key
		}
		if i == 0 && bytes.Compare(e.key, from) < 0 || next != nil && bytes.Compare(e.key, next) >= 0 {
			return damagedPage(id, "has key %x out of order", e.key)
		}
		if leaf {
			err = row(e)
		} else {
			err = p.tree(e.page, e.key, next, row)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// elements parses a page. The result is valid until the next page of the same depth is read.
func (p *pages) elements(id uint64, page []byte) (out []element, leaf bool, err error) {
	if len(page) < pageHeader || binary.NativeEndian.Uint64(page) != id {
		return nil, false, damagedPage(id, "has the wrong page number in its header")
	}
	flags, count := binary.NativeEndian.Uint16(page[8:]), int(binary.NativeEndian.Uint16(page[10:]))
	leaf = flags == leafPage
	at := pageHeader + count*elementSize // where the next key begins
	if !leaf && (flags != branchPage || count == 0) || at > len(page) {
		return nil, false, damagedPage(id, "has %d elements and flags %x", count, flags)
	}
	if p.depth == maxDepth {
		return nil, false, damagedPage(id, "is nested below %d others", maxDepth)
	}
	out = p.levels[p.depth].elements[:0]
	for i := range count {
		start := pageHeader + i*elementSize
		head := page[start : start+elementSize]
		var e element
		var value int
		if leaf {
			e.flags, value = binary.NativeEndian.Uint32(head), int(binary.NativeEndian.Uint32(head[12:]))
			head = head[4:]
		} else {
			e.page = binary.NativeEndian.Uint64(head[8:])
		}
		position, key := int(binary.NativeEndian.Uint32(head)), int(binary.NativeEndian.Uint32(head[4:]))
		if start+position != at || key == 0 || at+key+value > len(page) {
			return nil, false, damagedPage(id, "has element %d at %d, want it at %d", i, start+position, at)
		}
		e.key, e.value = page[at:at+key:at+key], page[at+key:at+key+value]
		at += key + value
		out = append(out, e)
	}
	p.levels[p.depth].elements = out
	return out, leaf, nil
}

// read reads a tree page, including its overflow pages.
func (p *pages) read(id uint64) ([]byte, error) {
	if id < 2 || id >= p.end || p.seen[id] {
		return nil, damagedPage(id, "is used twice, or outside of the file's %d pages", p.end)
	}
	b, err := p.fill(id, 0, p.size)
	if err != nil {
		return nil, err
	}
	count := 1 + uint64(binary.NativeEndian.Uint32(b[12:]))
	if id+count > p.end || count*uint64(p.size) > maxPage {
		return nil, damagedPage(id, "has %d pages of the file's %d", count, p.end)
	}
	for i := id; i < id+count; i++ {
		if p.seen[i] {
			return nil, damagedPage(i, "is used twice")
		}
		p.seen[i] = true
	}
	return p.fill(id, p.size, int(count)*p.size)
}

// fill reads a page's bytes from have to size into the buffer of this depth.
func (p *pages) fill(id uint64, have, size int) ([]byte, error) {
	if p.depth == maxDepth {
		return nil, damagedPage(id, "is nested below %d others", maxDepth)
	}
	b := p.levels[p.depth].page
	if cap(b) < size {
		b = append(make([]byte, 0, size), b[:have]...)
	}
	b = b[:size]
	p.levels[p.depth].page = b
	if size == have {
		return b, nil
	}
	if err := p.before(size - have); err != nil {
		return nil, err
	}
	if _, err := p.file.ReadAt(b[have:], int64(id)*int64(p.size)+int64(have)); err != nil {
		damaged := damagedPage(id, "cannot be read")
		damaged.Cause = err
		return nil, damaged
	}
	return b, nil
}
