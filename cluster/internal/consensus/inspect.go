package consensus

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"

	"github.com/starling-swarm/starling/internal/fault"
)

// raft-wal checks only the last write of a log and treats the first unreadable frame as its end, so damage in
// the middle would discard acknowledged entries. All segments are therefore verified before it opens them. A
// segment is a header followed by frames; each write ends with a frame that holds the write's CRC:
//
//	frame = type u8 (1 entry, 2 index, 3 end of a write) | 0 0 0 | length or CRC-32C u32, little endian
//	        | bytes, padded with zeros to a multiple of 8
//
// Only the last write to the newest segment may be incomplete: a crash can tear it, but then it was never
// acknowledged.

const (
	segmentHeader = 32
	frameHeader   = 8
	sectorSize    = 512 // the unit that a disk writes atomically

	frameEntry, frameIndex, frameEnd = 1, 2, 3
)

// inspect verifies all segments of a log. With repair it erases a torn last write; otherwise it changes
// nothing. read is called with the size of each segment. Errors: Corrupt, and those of read.
func inspect(dir string, t *walMeta, repair bool, read func(bytes int) error) error {
	state, err := t.Load(dir)
	if err != nil {
		return err
	}
	for i, info := range state.Segments {
		if info.SealTime.IsZero() && i < len(state.Segments)-1 {
			return fault.New(fault.Corrupt, "read log", "a segment is open that is not the newest")
		}
		if err := inspectSegment(dir, info, t.now.Made, repair); err != nil {
			return err
		}
		if err := read(int(info.SizeLimit)); err != nil {
			return err
		}
	}
	return nil
}

func inspectSegment(dir string, info types.SegmentInfo, made uint64, repair bool) error {
	name := segment.FileName(info)
	damaged := func(format string, args ...any) error {
		return fault.New(fault.Corrupt, "read log segment "+filepath.Join(dir, name), format, args...)
	}
	open := info.SealTime.IsZero()
	path := filepath.Join(dir, name)
	if open && info.ID >= made {
		// The crash happened before the first write; raft-wal recreates the file.
		if !repair {
			return nil
		}
		if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
		return nil
	}
	access := os.O_RDONLY
	if repair {
		access = os.O_RDWR
	}
	f, err := os.OpenFile(path, access, 0)
	if errors.Is(err, os.ErrNotExist) {
		return damaged("it is gone")
	}
	if err != nil {
		return err
	}
	defer f.Close()
	size, err := f.Seek(0, io.SeekEnd)
	if err != nil {
		return err
	}
	if size < int64(info.SizeLimit) && open {
		return damaged("has %d bytes, want at least %d", size, info.SizeLimit)
	}
	s, err := readWrites(f, size)
	if err != nil {
		return err
	}
	if !open {
		if want := info.MaxIndex - info.BaseIndex + 1; s.entries < want || s.index != int64(info.IndexStart) {
			return damaged("%d entries are intact, want %d", s.entries, want)
		}
		return nil
	}
	rest, err := readRest(f, s.end, size)
	if err != nil || len(rest) == 0 {
		return err
	}
	if why := notTorn(rest, s.end, info.BaseIndex+s.entries); why != "" {
		return damaged("behind entry %d %s", info.BaseIndex+s.entries-1, why)
	}
	if !repair {
		return nil
	}
	if _, err := f.WriteAt(make([]byte, len(rest)), s.end); err != nil {
		return err
	}
	return f.Sync()
}

// writes summarizes the complete writes at the start of a segment.
type writes struct {
	entries uint64
	end     int64 // offset after the last of them
	index   int64 // offset of the index that seals the segment; 0: not sealed
}

// readWrites reads up to the first incomplete write or the segment's seal.
func readWrites(f io.ReaderAt, size int64) (done writes, err error) {
	r := bufio.NewReaderSize(io.NewSectionReader(f, 0, size), 256<<10)
	sum := crc32.New(castagnoli)
	if _, err := io.CopyN(sum, r, segmentHeader); err != nil {
		return done, ignoreEnd(err)
	}
	now := writes{end: segmentHeader}
	for {
		var head [frameHeader]byte
		if _, err := io.ReadFull(r, head[:]); err != nil {
			return done, ignoreEnd(err)
		}
		length := int64(binary.LittleEndian.Uint32(head[4:]))
		at := now.end
		now.end += frameHeader
		switch head[0] {
		case frameEntry:
			now.entries++
		case frameIndex:
			now.index = at + frameHeader
		case frameEnd:
			if sum.Sum32() != uint32(length) {
				return done, nil
			}
			sum.Reset()
			if done = now; done.index > 0 {
				return done, nil
			}
			continue
		default:
			return done, nil
		}
		length = (length + 7) &^ 7
		if now.end += length; now.end > size {
			return done, nil
		}
		_, _ = sum.Write(head[:])
		if _, err := io.CopyN(sum, r, length); err != nil {
			return done, ignoreEnd(err)
		}
	}
}

func ignoreEnd(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return nil
	}
	return err
}

// readRest returns the bytes from an offset on, without trailing zeros, padded to a multiple of 8.
func readRest(f io.ReaderAt, from, size int64) (rest []byte, err error) {
	buf := make([]byte, 256<<10)
	var zeros int
	for at := from; at < size; {
		n, err := f.ReadAt(buf[:min(int64(len(buf)), size-at)], at)
		if err != nil && !errors.Is(err, io.EOF) || n == 0 {
			return nil, errors.Join(err, io.ErrUnexpectedEOF)
		}
		at += int64(n)
		used := len(bytes.TrimRight(buf[:n], "\x00"))
		if used == 0 {
			zeros += n
			continue
		}
		rest = append(append(rest, make([]byte, zeros)...), buf[:used]...)
		zeros = n - used
	}
	return append(rest, make([]byte, -len(rest)&7)...), nil
}

// notTorn returns why rest, the bytes at offset after the last complete write, cannot be a single torn write,
// or "" if they can. next is the index of the write's first entry. The missing sectors of a torn write are
// zero.
func notTorn(rest []byte, offset int64, next uint64) string {
	if laterWrite(rest, next) {
		return "it is damaged, and later ones follow"
	}
	for i := 0; i < len(rest); {
		end := min(len(rest), i+sectorSize-int(offset+int64(i))%sectorSize)
		if len(bytes.TrimRight(rest[i:end], "\x00")) == 0 {
			return ""
		}
		i = end
	}
	last := rest[len(rest)-frameHeader:]
	if last[0] == frameEnd && last[1]|last[2]|last[3] == 0 {
		return "the last write is damaged"
	}
	at, entries := 0, 0
	if offset == 0 {
		at = segmentHeader
	}
	for ; at+frameHeader < len(rest); entries++ {
		l, size := entryAt(rest[at:])
		if l == nil || l.Index != next+uint64(entries) {
			return ""
		}
		at += size
	}
	if entries > 0 && at+frameHeader == len(rest) && (offset+int64(len(rest)))%sectorSize != 0 {
		return "the end of the last write is damaged"
	}
	return ""
}

// laterWrite reports whether rest has an entry from a later write than the one that starts with entry next.
func laterWrite(rest []byte, next uint64) bool {
	for at := 0; at+frameHeader < len(rest); at += frameHeader {
		if l, _ := entryAt(rest[at:]); l != nil {
			if first, err := verifyChecksum(l); err == nil && first != next {
				return true
			}
		}
	}
	return false
}

// entryAt returns the entry in the frame at the start of b and the frame's size, or nil if it is not intact.
func entryAt(b []byte) (l *raft.Log, size int) {
	length := int64(binary.LittleEndian.Uint32(b[4:]))
	if b[0] != frameEntry || b[1]|b[2]|b[3] != 0 || length == 0 || length > int64(len(b)-frameHeader) {
		return nil, 0
	}
	l = new(raft.Log)
	if err := decodeLog(b[frameHeader:frameHeader+length], l); err != nil {
		return nil, 0
	}
	probe := *l
	if _, err := verifyChecksum(&probe); err != nil {
		return nil, 0
	}
	return l, frameHeader + int(length+7)&^7
}

// decodeLog decodes an entry with raft-wal's codec, which panics on some damaged input.
func decodeLog(b []byte, l *raft.Log) (err error) {
	defer recoverCorruption(&err)
	return new(wal.BinaryCodec).Decode(b, l)
}

// recoverCorruption converts a panic of raft-wal on damaged data into a Corrupt error.
func recoverCorruption(err *error) {
	if p := recover(); p != nil {
		*err = fault.New(fault.Corrupt, "read log", "%v", p)
	}
}
