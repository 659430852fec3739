package consensus

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/segment"

	"github.com/starling-swarm/starling/internal/fault"
)

// The functions in this file say how much is left of a closed replica that may be damaged.

// NewestKept returns the name of the state of the newest snapshot in dir, and the FSM's applied index in it. Both are
// zero if there is no snapshot, or it is a copy.
func NewestKept(dir string) (name string, applied uint64) {
	h := newestHeader(dir)
	if h == nil || h.kept == nil {
		return "", 0
	}
	return h.kept.Name, binary.BigEndian.Uint64(h.kept.prefix[:])
}

func newestHeader(dir string) *header {
	headers, _ := (&snapshotStore{dir: filepath.Join(dir, "snapshots"), lastCopy: true}).headers() // Open reports an error
	if len(headers) == 0 {
		return nil
	}
	return headers[0]
}

// Remains describes the entries that can be read of a log.
type Remains struct {
	Committed uint64 // a lower bound of the commit index
	AllFiles  bool   // none is missing, truncated or unreadable

	terms   map[uint64]uint64 // by index
	end     uint64            // the last entry that is known to have existed
	endless bool              // later ones may have existed
	copied  uint64            // the last entry of the newest snapshot, if that is a copy
}

// RemainsOf reads the log of the replica in dir.
func RemainsOf(dir string) *Remains {
	r := &Remains{terms: make(map[uint64]uint64), Committed: readCommitFile(dir)}
	r.end = r.Committed
	log := filepath.Join(dir, "log")
	first := uint64(0)
	if state, err := new(walMeta).Load(log); err == nil && len(state.Segments) > 0 {
		first = state.Segments[0].MinIndex // the file still has the deleted entries before it
	}
	damagedEnd, err := scanLog(log, os.ReadFile, func(l *raft.Log) {
		if l.Index >= first {
			r.terms[l.Index] = max(r.terms[l.Index], l.Term)
		}
		r.end = max(r.end, l.Index)
	})
	if h := newestHeader(dir); h != nil {
		r.end = max(r.end, h.Index)
		if h.kept == nil {
			r.copied = h.Index
		}
	}
	r.AllFiles = err == nil && hasAllFiles(log)
	r.endless = !r.AllFiles ||
		(damagedEnd || r.Committed == 0) && CheckLog(dir, func(int) error { return nil }) != nil
	return r
}

// Reach returns the last entry to which the log, or a snapshot that is a copy, brings an FSM. complete is false if
// later entries are lost, or may be.
func (r *Remains) Reach(applied uint64) (last uint64, complete bool) {
	last = max(applied, r.copied)
	for r.terms[last+1] > 0 {
		last++
	}
	return last, last >= r.end && !r.endless
}

// Term returns the term of an entry, or 0 if it cannot be read.
func (r *Remains) Term(index uint64) uint64 { return r.terms[index] }

// hasAllFiles reports whether no file of a log is known to be missing or truncated.
func hasAllFiles(dir string) bool {
	if _, err := os.Stat(filepath.Join(dir, walMetaFile)); err != nil {
		return false
	}
	meta := new(walMeta)
	state, err := meta.Load(dir)
	if err != nil {
		return errors.Is(err, fault.Corrupt)
	}
	for _, info := range state.Segments {
		want := int64(info.IndexStart)
		if info.SealTime.IsZero() {
			want = int64(info.SizeLimit)
		}
		st, err := os.Stat(filepath.Join(dir, segment.FileName(info)))
		if info.ID < meta.now.Made && (err != nil || st.Size() < want) {
			return false
		}
	}
	return true
}

// scanLog calls entry with every entry of a log that has a valid checksum, regardless of other damage.
// damagedEnd is set if the newest segment has other data after its last such entry.
func scanLog(dir string, readFile func(string) ([]byte, error), entry func(*raft.Log)) (damagedEnd bool, _ error) {
	names, _ := fs.Glob(os.DirFS(dir), "*.wal") // sorted by their first entry; fails only for a malformed pattern
	for _, name := range names {
		b, err := readFile(filepath.Join(dir, name))
		if err != nil {
			return false, err
		}
		b = b[:len(b)&^(frameHeader-1)]
		used, end := len(bytes.TrimRight(b, "\x00")), segmentHeader
		for at := segmentHeader; at < used; {
			l, size := entryAt(b[at:])
			if l == nil {
				at += frameHeader
				continue
			}
			at += size
			end = at
			entry(l)
		}
		damagedEnd = used > end+frameHeader // the frame that ends a write
	}
	return damagedEnd, nil
}
