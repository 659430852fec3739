package mailstore

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/fault"
)

// A B-tree rewrites a row whenever a neighbour changes, and its file never shrinks. So envelopes are stored in
// segments, append-only files that are deleted as a whole, and the tree has a pointer to each (Lu and others,
// "WiscKey: Separating Keys from Values in SSD-conscious Storage", FAST 2016). The tree and the outlines
// of snapshots list the segments that they point into, and how far. Layouts: docs/internals/formats/storage.md, section
// 8.6.
const (
	segmentsDir   = "segments"
	segmentFormat = "%010d.seg"

	// maxInline is the size in bytes up to which an envelope's row stays in the tree.
	maxInline = 256

	recordHeader = 1 + 3 // lengths of key and row
	pointerSize  = 5 * 4
	segmentSize  = 1 + 2*4
)

// bucketSegments maps segment numbers to their metadata.
var bucketSegments = []byte("segments")

// segment is the metadata that the tree stores for a segment file.
type segment struct {
	class uint8  // of expiry, see classOf
	size  uint32 // valid bytes; the file may be longer after a crash
	live  uint32 // bytes of the records that are pointed to
}

// isSparse reports whether less than share of the segment is live.
func (s segment) isSparse(share float64) bool { return float64(s.live) < share*float64(s.size) }

// segmentTable holds segments by number.
type segmentTable map[uint32]segment

// add decodes a row of bucketSegments into t.
func (t segmentTable) add(key, stored []byte) error {
	b, err := verifyChecksum(metaTable, key, stored)
	if err != nil || len(key) != 4 || len(b) != segmentSize {
		return fault.New(fault.Corrupt, "read mailbox store", "the row of segment %x is damaged", key)
	}
	t[binary.BigEndian.Uint32(key)] = decodeSegment(b)
	return nil
}

// cover makes t list the segments of another table at least as far as that does.
func (t segmentTable) cover(other segmentTable) {
	for id, s := range other {
		if s.size > t[id].size {
			t[id] = s
		}
	}
}

// point counts a record of an existing segment as live.
func (t segmentTable) point(at pointer, in segment) {
	had := t[at.segment]
	t[at.segment] = segment{class: in.class, size: max(had.size, in.size), live: had.live + at.length}
}

func decodeSegment(b []byte) segment {
	return segment{class: b[0], size: binary.BigEndian.Uint32(b[1:]), live: binary.BigEndian.Uint32(b[5:])}
}

func (s segment) encode() []byte { return appendU32([]byte{s.class}, s.size, s.live) }

func appendU32(b []byte, numbers ...uint32) []byte {
	for _, n := range numbers {
		b = binary.BigEndian.AppendUint32(b, n)
	}
	return b
}

// pointer is the location of a row's record in a segment.
type pointer struct{ segment, offset, length uint32 }

// valueSize returns the size of the value in the record of the row with a key.
func (p pointer) valueSize(key []byte) int {
	return int(p.length) - recordHeader - len(key) - crc32Size
}

// isPointer reports whether a value in the tree is a pointer. Rows of that size are never stored inline.
func isPointer(t statemachine.Table, stored []byte) bool {
	return t == statemachine.TableMail && len(stored) == pointerSize
}

// staysInline reports whether a row with its checksum is stored in the tree instead of a segment.
func staysInline(t statemachine.Table, stored []byte) bool {
	return t != statemachine.TableMail || len(stored) <= maxInline && !isPointer(t, stored)
}

// encode returns the stored form of p. It ends in the row's checksum, so that both have the same weight.
func (p pointer) encode(key, stored []byte) []byte {
	b := appendU32(make([]byte, 0, pointerSize), p.segment, p.offset, p.length)
	return append(appendChecksum(metaTable, key, b), stored[len(stored)-4:]...)
}

func decodePointer(key, stored []byte) (p pointer, err error) {
	b, err := verifyChecksum(metaTable, key, stored[:pointerSize-4])
	if err == nil {
		p = pointer{binary.BigEndian.Uint32(b), binary.BigEndian.Uint32(b[4:]),
			binary.BigEndian.Uint32(b[8:])}
	}
	if row := int64(p.length) - recordHeader - int64(len(key)); row < 4 || row > maxValue+4 {
		return p, fault.New(fault.Corrupt, "read mailbox store", "the pointer of row %x is damaged", key)
	}
	return p, nil
}

// pointerIn returns the pointer in a stored row, if that is an intact one.
func pointerIn(t statemachine.Table, key, stored []byte) (pointer, bool) {
	if !isPointer(t, stored) {
		return pointer{}, false
	}
	p, err := decodePointer(key, stored)
	return p, err == nil
}

// appendRecordHead appends the part of a record that precedes its row.
func appendRecordHead(b, key []byte, rowSize int) []byte {
	return append(appendU32(b, uint32(len(key))<<24|uint32(rowSize)), key...)
}

// unreadable classifies an error from a segment file.
func unreadable(id uint32, err error) error {
	return fault.Wrap(kindOfReadError(err), fmt.Sprintf("read segment %d of the mailbox store", id), err)
}

// verify reads a whole segment. It calls read with the size of each record. Errors: those of scan.
func (s *segments) verify(id, size uint32, read func(bytes int) error) error {
	return s.scan(id, size, func(at pointer, _, _ []byte) error { return read(int(at.length)) })
}

// unmetered is the read function of a check that runs at full speed.
func unmetered(int) error { return nil }

// scan verifies each record of a segment and passes it to record. Errors: Corrupt, Internal, and those of
// record.
func (s *segments) scan(id, size uint32, record func(at pointer, key, stored []byte) error) error {
	f, err := s.open(id, os.O_RDONLY)
	if err != nil {
		return unreadable(id, err)
	}
	defer f.Close()
	r := records{from: bufio.NewReaderSize(io.LimitReader(f, int64(size)), 64<<10)}
	for at := (pointer{segment: id}); at.offset < size; at.offset += at.length {
		key, stored, err := r.next()
		if err != nil {
			return unreadable(id, err)
		}
		at.length = uint32(recordHeader + len(key) + len(stored))
		if err := record(at, key, stored); err != nil {
			return err
		}
	}
	return nil
}

// records reads a segment from its beginning.
type records struct {
	from io.Reader
	buf  []byte
}

// next returns the next record after verifying its checksum. The result is valid until the next call.
func (r *records) next() (key, stored []byte, err error) {
	var head [recordHeader]byte
	if _, err := io.ReadFull(r.from, head[:]); err != nil {
		return nil, nil, err
	}
	keySize, size := int(head[0]), int(binary.BigEndian.Uint32(head[:])&(1<<24-1))
	if size > maxValue+4 {
		return nil, nil, fault.New(fault.Corrupt, "", "row of %d bytes, want at most %d", size, maxValue+4)
	}
	r.buf = slices.Grow(r.buf[:0], keySize+size)[:keySize+size]
	if _, err := io.ReadFull(r.from, r.buf); err != nil {
		return nil, nil, err
	}
	key, stored = r.buf[:keySize], r.buf[keySize:]
	_, err = verifyChecksum(statemachine.TableMail, key, stored)
	return key, stored, err
}

// maxOpen is how many files one transaction keeps open.
const maxOpen = 16

// resolver follows the segment pointers of one transaction. It must be closed.
type resolver struct {
	segments *segments
	heal     func(key []byte, at pointer) error // tries to heal a damaged record; may be nil
	open     map[uint32]*os.File
	last     []byte  // the last read; returned values alias it, so it is never reused
	lastAt   pointer // location of last
}

// value returns a row's verified value, following stored if it is a pointer. Errors: Corrupt, Internal.
func (r *resolver) value(t statemachine.Table, key, stored []byte) ([]byte, error) {
	if !isPointer(t, stored) {
		return verifyChecksum(t, key, stored)
	}
	p, err := decodePointer(key, stored)
	if err != nil {
		return nil, err
	}
	value, err := r.valueAt(p, key, stored)
	if r.heal == nil || !errors.Is(err, fault.Corrupt) {
		return value, err
	}
	healErr := r.heal(key, p)
	r.close()
	if value, err = r.valueAt(p, key, stored); err != nil {
		return nil, errors.Join(err, healErr)
	}
	return value, nil
}

func (r *resolver) valueAt(p pointer, key, stored []byte) ([]byte, error) {
	record, err := r.read(p)
	if err != nil {
		return nil, unreadable(p.segment, err)
	}
	row := record[recordHeader+len(key):]
	if weight(row) != weight(stored) {
		return nil, unreadable(p.segment, fault.New(fault.Corrupt, "", "row %x is not at its recorded "+
			"offset", key))
	}
	return verifyChecksum(statemachine.TableMail, key, row)
}

// readAhead bounds the bytes that are read beyond a record.
const readAhead = 32 << 10

// read returns a record. A flush writes a mailbox's envelopes consecutively and they are usually read in that
// order, so the read-ahead grows while reads stay sequential.
func (r *resolver) read(p pointer) ([]byte, error) {
	size := int(p.length)
	if from := int64(p.offset) - int64(r.lastAt.offset); p.segment == r.lastAt.segment && from >= 0 &&
		from <= int64(len(r.last)) {
		if rest := r.last[from:]; len(rest) >= size {
			return rest[:size], nil
		}
		size += min(4*len(r.last), readAhead) / size * size
	}
	f, err := r.file(p.segment)
	if err != nil {
		return nil, err
	}
	b := make([]byte, size)
	n, err := f.ReadAt(b, int64(p.offset))
	if n < int(p.length) {
		return nil, r.segments.counted(err)
	}
	r.last, r.lastAt = b[:n], p
	return b[:p.length], nil
}

func (r *resolver) file(id uint32) (*os.File, error) {
	if f := r.open[id]; f != nil {
		return f, nil
	}
	if r.open == nil || len(r.open) == maxOpen {
		r.close()
		r.open = make(map[uint32]*os.File)
	}
	f, err := r.segments.open(id, os.O_RDONLY)
	if err == nil {
		r.open[id] = f
	}
	return f, err
}

func (r *resolver) close() {
	for _, f := range r.open {
		_ = f.Close() // opened read-only
	}
	r.open, r.last = nil, nil
}
