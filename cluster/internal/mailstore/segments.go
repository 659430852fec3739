package mailstore

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/fault"
)

// A B-tree writes a row again whenever a neighbour changes, and its file never shrinks. So envelopes lie in
// segments, files that are only appended to and are deleted as a whole, and the tree has a pointer to each
// (Lu and others, "WiscKey: Separating Keys from Values in SSD-conscious Storage", FAST 2016). The tree alone
// says what counts: which segments there are, and how long. Layouts: docs/formats.md, section 8.6.
const (
	segmentsDir   = "segments"
	segmentFormat = "%010d.seg"

	// maxInline is the size in bytes up to which an envelope's row stays in the tree.
	maxInline = 256

	recordHeader = 1 + 3 // lengths of key and row
	pointerSize  = 5 * 4
	segmentSize  = 1 + 2*4
)

// bucketSegments holds a segment under its number.
var bucketSegments = []byte("segments")

// segment is what the tree knows of a file.
type segment struct {
	class uint8  // of expiry, see classOf
	size  uint32 // bytes that count; a crash may leave more
	live  uint32 // bytes of the records that are pointed to
}

// segmentTable holds segments by number.
type segmentTable map[uint32]segment

// add takes a row of bucketSegments.
func (t segmentTable) add(key, stored []byte) error {
	b, err := verifyChecksum(metaTable, key, stored)
	if err != nil || len(key) != 4 || len(b) != segmentSize {
		return fault.New(fault.Corrupt, "read mailbox store", "the row of segment %x is damaged", key)
	}
	u32 := binary.BigEndian.Uint32
	t[u32(key)] = segment{class: b[0], size: u32(b[1:]), live: u32(b[5:])}
	return nil
}

func (s segment) encode() []byte { return appendU32([]byte{s.class}, s.size, s.live) }

func appendU32(b []byte, numbers ...uint32) []byte {
	for _, n := range numbers {
		b = binary.BigEndian.AppendUint32(b, n)
	}
	return b
}

// pointer says where the record of a row is.
type pointer struct{ segment, offset, length uint32 }

// isPointer reports whether what the tree has of a row is a pointer. No row of this size stays in the tree.
func isPointer(t statemachine.Table, stored []byte) bool {
	return t == statemachine.TableMail && len(stored) == pointerSize
}

// encode ends in the checksum of the row, as the row does: both have the same weight.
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

// segments is the directory of a store's segments.
type segments struct {
	dir  string
	full uint32        // bytes from which on a segment takes no more
	last atomic.Uint32 // the highest number so far

	mu   sync.Mutex
	pins int      // snapshots and checks at work: they may read a tree that has the dead ones
	dead []uint32 // segments that the newest tree does not have
}

func (s *segments) path(id uint32) string {
	return filepath.Join(s.dir, fmt.Sprintf(segmentFormat, id))
}

// open opens a segment. A process without a free descriptor waits some seconds for one, before its store
// fails.
func (s *segments) open(id uint32, flags int) (*os.File, error) {
	for pause := time.Millisecond; ; pause *= 2 {
		f, err := os.OpenFile(s.path(id), flags, 0o600)
		if !errors.Is(err, syscall.EMFILE) && !errors.Is(err, syscall.ENFILE) || pause > 5*time.Second {
			return f, err
		}
		time.Sleep(pause)
	}
}

// pin keeps all files until unpin.
func (s *segments) pin() (unpin func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pins++
	return sync.OnceFunc(func() {
		s.mu.Lock()
		s.pins--
		s.mu.Unlock()
		s.remove(nil)
	})
}

// remove deletes segments as soon as nothing is pinned.
func (s *segments) remove(ids []uint32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.dead = append(s.dead, ids...); s.pins > 0 {
		return
	}
	for _, id := range s.dead {
		_ = os.Remove(s.path(id)) // or the next sweep does
	}
	s.dead = nil
}

// sweep removes what a crash or a restore has left beside the segments of a table. Nobody writes meanwhile.
func (s *segments) sweep(keep segmentTable) error {
	files, err := os.ReadDir(s.dir)
	for _, f := range files {
		var id uint32
		if _, err := fmt.Sscanf(f.Name(), segmentFormat, &id); err != nil {
			continue
		}
		s.last.Store(max(s.last.Load(), id))
		if _, ok := keep[id]; !ok {
			s.remove([]uint32{id})
		}
	}
	return err
}

// unreadable classifies what a segment's file answered: lack of descriptors or of memory is no damage.
func unreadable(id uint32, err error) error {
	kind := fault.Internal
	for _, damage := range []error{fs.ErrNotExist, io.EOF, io.ErrUnexpectedEOF, syscall.EIO, fault.Corrupt} {
		if errors.Is(err, damage) {
			kind = fault.Corrupt
		}
	}
	return fault.Wrap(kind, fmt.Sprintf("read segment %d of the mailbox store", id), err)
}

// scan calls record for each one in a segment, which it has checked. Errors: Corrupt, Internal, and those of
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

// next returns a record whose checksum is right. It stays until the next call.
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

// resolver follows the pointers that one transaction meets. It must be closed.
type resolver struct {
	segments *segments
	open     map[uint32]*os.File
	last     []byte  // what was read last; values lie in it, so it is never written again
	lastAt   pointer // from where
}

// value returns the value of a row of which the tree has stored. Errors: Corrupt, Internal.
func (r *resolver) value(t statemachine.Table, key, stored []byte) ([]byte, error) {
	if !isPointer(t, stored) {
		return verifyChecksum(t, key, stored)
	}
	p, err := decodePointer(key, stored)
	if err != nil {
		return nil, err
	}
	record, err := r.read(p)
	if err != nil {
		return nil, unreadable(p.segment, err)
	}
	row := record[recordHeader+len(key):]
	if weight(row) != weight(stored) {
		return nil, unreadable(p.segment, fault.New(fault.Corrupt, "", "row %x is not at its recorded "+
			"offset", key))
	}
	return verifyChecksum(t, key, row)
}

// readAhead bounds the bytes that are read beyond a record.
const readAhead = 32 << 10

// read returns a record. A flush writes the envelopes of a mailbox one after the other, and so they are read:
// the longer that goes on, the more is read at a time.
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
		return nil, err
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
		_ = f.Close() // it was only read
	}
}
