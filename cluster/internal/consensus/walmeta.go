package consensus

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/hashicorp/raft-wal/types"

	"github.com/starling-swarm/starling/cluster/internal/disk"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/safefile"
)

const (
	walMetaFile    = "wal-meta.db"
	walMetaVersion = 1
	maxWALMetaSize = 16 << 20
)

// walMeta holds a log's list of segments and the replica's term and vote. It is one small checksummed file
// that is replaced atomically, because a replica that misreads its vote could vote twice. It implements
// types.MetaStore. Layout: docs/internals/formats/storage.md, section 8.
type walMeta struct {
	disk *disk.Disk // reserves space for the file; may be nil

	failed atomic.Pointer[error] // why a segment could not be created or recorded, or nil

	mu   sync.Mutex
	path string
	now  walMetaContent
}

type walMetaContent struct {
	State types.PersistentState `json:"state"`
	Votes map[string][]byte     `json:"votes"` // Raft's stable values, by key
	Made  uint64                `json:"made"`  // the files of the segments below this ID were created
}

// Load reads the metadata in dir. A missing file gives an empty state. Errors: Corrupt.
func (t *walMeta) Load(dir string) (types.PersistentState, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.path != "" {
		return t.state(), nil
	}
	path := filepath.Join(dir, walMetaFile)
	left, err := filepath.Glob(path + ".new*")
	if err != nil {
		return types.PersistentState{}, err
	}
	for _, f := range left { // left by a crash
		if err := os.Remove(f); err != nil {
			return types.PersistentState{}, err
		}
	}
	b, err := os.ReadFile(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		if segments, err := filepath.Glob(filepath.Join(dir, "*.wal")); err != nil || len(segments) > 0 {
			return types.PersistentState{}, errors.Join(err, fault.New(fault.Corrupt, "read WAL metadata",
				"it is missing, but %d segments exist", len(segments)))
		}
	case err != nil:
		return types.PersistentState{}, err
	default:
		if t.now, err = decodeWALMeta(b); err != nil {
			return types.PersistentState{}, fmt.Errorf("%s: %w", path, err)
		}
	}
	t.path = path
	return t.state(), nil
}

// state returns a copy of the list of segments.
func (t *walMeta) state() types.PersistentState {
	s := t.now.State
	s.Segments = slices.Clone(s.Segments)
	return s
}

// change applies a change and stores it durably.
func (t *walMeta) change(f func(*walMetaContent)) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	next := t.now
	next.Votes = make(map[string][]byte, len(t.now.Votes)+1)
	maps.Copy(next.Votes, t.now.Votes)
	f(&next)
	b, err := encodeWALMeta(next)
	if err == nil {
		err = t.disk.Create(func() error { return safefile.Replace(t.path, b) })
	}
	if errors.Is(err, syscall.ENOSPC) {
		err = overwrite(t.path, b)
	}
	if err == nil {
		t.now = next
	}
	return err
}

// overwrite rewrites the file in place, for a disk with no free space. A crash during that damages the file,
// and the replica is rebuilt.
func overwrite(path string, b []byte) error {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(b, 0)
	return errors.Join(err, f.Truncate(int64(len(b))), f.Sync(), f.Close())
}

// CommitState replaces the list of segments.
func (t *walMeta) CommitState(s types.PersistentState) error {
	err := t.change(func(c *walMetaContent) { c.State = s })
	t.noteFailure(err)
	return err
}

func (t *walMeta) noteFailure(err error) {
	if err != nil {
		t.failed.Store(&err)
	}
}

// SetStable stores one of Raft's values. Nil deletes it.
func (t *walMeta) SetStable(key, value []byte) error {
	return t.change(func(c *walMetaContent) {
		delete(c.Votes, string(key))
		if value != nil {
			c.Votes[string(key)] = slices.Clone(value)
		}
	})
}

// GetStable returns one of Raft's values, or nil.
func (t *walMeta) GetStable(key []byte) ([]byte, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Clone(t.now.Votes[string(key)]), nil
}

// made records that a segment's file exists, so that its absence means data loss.
func (t *walMeta) made(segment uint64) error {
	return t.change(func(c *walMetaContent) { c.Made = segment + 1 })
}

// Close implements io.Closer; the file is not held open.
func (t *walMeta) Close() error { return nil }

func encodeWALMeta(c walMetaContent) ([]byte, error) {
	body, err := json.Marshal(c)
	if err != nil {
		return nil, err
	}
	b := append([]byte{walMetaVersion}, body...)
	return binary.BigEndian.AppendUint32(b, checksum(b)), nil
}

func decodeWALMeta(b []byte) (c walMetaContent, err error) {
	const op = "read WAL metadata"
	if len(b) < 5 || len(b) > maxWALMetaSize {
		return c, fault.New(fault.Corrupt, op, "has %d bytes", len(b))
	}
	body, sum := b[:len(b)-4], binary.BigEndian.Uint32(b[len(b)-4:])
	if got := checksum(body); got != sum {
		return c, fault.New(fault.Corrupt, op, "checksum is %08x, want %08x", got, sum)
	}
	if body[0] > walMetaVersion {
		return c, fault.Newer(op, int(body[0]), walMetaVersion)
	}
	if body[0] != walMetaVersion {
		return c, fault.New(fault.Corrupt, op, "version %d, want %d", body[0], walMetaVersion)
	}
	if err := json.Unmarshal(body[1:], &c); err != nil {
		return c, fault.Wrap(fault.Corrupt, op, err)
	}
	return c, nil
}
