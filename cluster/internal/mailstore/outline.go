package mailstore

import (
	"bufio"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/starling-swarm/starling/cluster/internal/disk"
	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/safefile"
)

// An outline is a file with a stream of the rows as the tree stores them, and a trailer that Open reads by itself:
//
//	trailer = n times (segment number u32 | its row of bucketSegments) | snapshot size u64 | sum of rows u64
//	          | n u32 | CRC-32C of the trailer
const (
	outlinesDir   = "outlines"
	outlineSuffix = ".outline"

	maxListed   = 1 << 20 // 16 TiB of segments
	listedSize  = 4 + segmentSize
	trailerSize = 8 + 8 + 4 + crc32Size // without the segments

	// roomCheck is the number of bytes of a snapshot that are written between two checks of free space.
	roomCheck = 4 << 20
)

var outlineFormat = format{"starling/outline", 1, maxValue + crc32Size}

// Kept describes a snapshot that is kept as an outline.
type Kept struct {
	Name     string
	Size     uint64 // of its stream
	Bytes    uint64 // of the stream in its outline
	Checksum uint64 // of all its rows; equal for equal states
}

// outline is the trailer of an outline.
type outline struct {
	Kept
	segments segmentTable
}

func outlinePath(dir, name string) string { return filepath.Join(dir, outlinesDir, name+outlineSuffix) }

// outlineNames returns the outlines of the store in dir, ordered by their last entry.
func outlineNames(dir string) (names []string, err error) {
	files, err := os.ReadDir(filepath.Join(dir, outlinesDir))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, f := range files {
		if name, ok := strings.CutSuffix(f.Name(), outlineSuffix); ok {
			names = append(names, name)
		}
	}
	return names, err
}

// loadOutlines protects the segments of the outlines on disk, and removes unfinished files.
func (s *Store) loadOutlines() error {
	left, _ := fs.Glob(os.DirFS(s.dir), outlinesDir+"/*.new*") // fails only for a malformed pattern
	for _, name := range left {
		if err := removeIfThere(filepath.Join(s.dir, name)); err != nil {
			return classified("open mailbox store", err)
		}
	}
	names, err := outlineNames(s.dir)
	if err != nil {
		return classified("open mailbox store", err)
	}
	for _, name := range names {
		r, err := openOutline(s.dir, name)
		if errors.Is(err, fault.Corrupt) {
			continue // OpenKept reports it
		}
		if err != nil {
			return err
		}
		s.segments.addOutline(r.outline)
		r.close()
	}
	return nil
}

// writeOutline writes an outline of the rows that each produces. When each returns, table must list their segments,
// and these must be on disk and pinned.
func (s *Store) writeOutline(at position, table segmentTable, room roomMeter, each func(rowFunc) error) (Kept, error) {
	// Two snapshots of one entry can differ, if a leader has forged one.
	name := fmt.Sprintf("%020d-%.8s", at.index, rand.Text())
	o := &outline{Kept: Kept{Name: name, Size: snapshotFormat.emptySize(), Bytes: outlineFormat.emptySize()},
		segments: table}
	err := safefile.ReplaceWith(outlinePath(s.dir, name), 0o600, func(f *os.File) error {
		buffered := bufio.NewWriterSize(f, streamBuffer)
		out := outlineFormat.newWriter(buffered, at.index, at.term)
		err := each(func(t statemachine.Table, key, stored []byte) error {
			if err := o.count(t, key, stored); err != nil {
				return err
			}
			if err := room.take(rowOverhead + len(key) + len(stored)); err != nil {
				return err
			}
			return out.row(t, key, stored)
		})
		if err != nil {
			return err
		}
		if err := out.end(); err != nil {
			return err
		}
		_, _ = buffered.Write(o.encode()) // bufio errors are sticky
		return buffered.Flush()
	})
	if err != nil {
		return Kept{}, classified("write snapshot", err)
	}
	s.segments.addOutline(o)
	return o.Kept, nil
}

// count verifies a stored row and adds it to the sizes and the checksum.
func (o *outline) count(t statemachine.Table, key, stored []byte) error {
	size := len(stored) - crc32Size
	if isPointer(t, stored) {
		p, err := decodePointer(key, stored)
		if err != nil {
			return err
		}
		size = p.valueSize(key)
	} else if _, err := verifyChecksum(t, key, stored); err != nil {
		return err
	}
	o.Size += uint64(rowOverhead + len(key) + size)
	o.Bytes += uint64(rowOverhead + len(key) + len(stored))
	o.Checksum += weight(stored)
	return nil
}

func (o *outline) encode() (b []byte) {
	for _, id := range slices.Sorted(maps.Keys(o.segments)) {
		b = append(appendU32(b, id), o.segments[id].encode()...)
	}
	b = appendU32(slices.Concat(b, u64(o.Size), u64(o.Checksum)), uint32(len(o.segments)))
	return appendChecksum(metaTable, nil, b)
}

// readTrailer reads the trailer of an outline that has size bytes.
func readTrailer(f io.ReaderAt, size int64) (*outline, error) {
	var count [4]byte
	if size < trailerSize {
		return nil, io.ErrUnexpectedEOF
	}
	if _, err := f.ReadAt(count[:], size-crc32Size-4); err != nil {
		return nil, err
	}
	n := int64(binary.BigEndian.Uint32(count[:]))
	start := size - trailerSize - n*listedSize
	if n > maxListed || start < 0 {
		return nil, fault.New(fault.Corrupt, "", "lists %d segments in %d bytes", n, size)
	}
	b := make([]byte, size-start)
	if _, err := f.ReadAt(b, start); err != nil {
		return nil, err
	}
	if _, err := verifyChecksum(metaTable, nil, b); err != nil {
		return nil, fault.New(fault.Corrupt, "", "its list of segments fails its checksum")
	}
	o := &outline{Kept: Kept{Bytes: uint64(start)}, segments: make(segmentTable)}
	for ; len(b) > trailerSize; b = b[listedSize:] {
		o.segments[binary.BigEndian.Uint32(b)] = decodeSegment(b[4:])
	}
	o.Size, o.Checksum = binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[8:])
	return o, nil
}

// outlineReader reads the rows of an outline. It must be closed.
type outlineReader struct {
	*outline
	*streamReader
	file *os.File
}

// openOutline opens an outline of the store in dir. Errors: Corrupt (damaged or missing), Internal.
func openOutline(dir, name string) (_ *outlineReader, err error) {
	r := new(outlineReader)
	defer func() {
		if err != nil {
			r.close()
			err = fault.Wrap(kindOfReadError(err), fmt.Sprintf("read snapshot outline %q", name), err)
		}
	}()
	if name == "" || filepath.Base(name) != name {
		return nil, fs.ErrNotExist
	}
	// Unlike os.Open, this lets Prune delete the file on Windows while a backup reads it.
	if r.file, err = os.OpenInRoot(filepath.Split(outlinePath(dir, name))); err != nil {
		return nil, err
	}
	st, err := r.file.Stat()
	if err != nil {
		return nil, err
	}
	if r.outline, err = readTrailer(r.file, st.Size()); err != nil {
		return nil, err
	}
	r.Name = name
	r.streamReader, err = outlineFormat.newReader(io.NewSectionReader(r.file, 0, int64(r.Bytes)))
	return r, err
}

func (r *outlineReader) close() { _ = r.file.Close() } // opened read-only

// rowsOfOutline returns a function that produces the rows of an outline of the store in dir.
func rowsOfOutline(dir, name string) func(rowFunc) error {
	return func(row rowFunc) error {
		in, err := openOutline(dir, name)
		if err != nil {
			return err
		}
		defer in.close()
		return in.each(row)
	}
}

// kindOfReadError classifies an error from a file of the store. Corrupt starts a repair, which gives up nothing for an
// I/O error. Running out of descriptors or memory says nothing about the file.
func kindOfReadError(err error) fault.Kind {
	if errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE) || errors.Is(err, syscall.ENOMEM) {
		return fault.Internal
	}
	return fault.Corrupt
}

// checkOutline verifies an outline, and returns the segments that it lists.
func checkOutline(dir, name string, read func(bytes int) error) (segmentTable, error) {
	r, err := openOutline(dir, name)
	if err != nil {
		return nil, err
	}
	defer r.close()
	for {
		t, key, stored, err := r.row()
		if err != nil {
			return nil, fault.Wrap(fault.Corrupt, fmt.Sprintf("read snapshot outline %q", name), err)
		}
		if t == 0 {
			return r.segments, nil
		}
		if err := read(rowOverhead + len(key) + len(stored)); err != nil {
			return nil, err
		}
	}
}

// roomMeter stops the writer of a snapshot before it takes the space that the log needs.
type roomMeter struct {
	spares    func(n uint64) bool // see disk.Disk.Spares
	unchecked int                 // bytes for which space was checked
}

func (m *roomMeter) take(n int) error {
	m.unchecked -= n
	if m.unchecked >= 0 {
		return nil
	}
	m.unchecked = roomCheck
	if !m.spares(roomCheck) {
		return disk.NoRoom("write snapshot")
	}
	return nil
}
