package consensus

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/starling-swarm/starling/cluster/internal/disk"
	"github.com/starling-swarm/starling/internal/fault"
)

// A snapshot is one file: header, state as the FSM wrote it, SHA-256 of both. It is written under a temporary
// name, synced, and renamed; a file with its final name is complete unless the disk damaged it, which Open
// detects. Layout: docs/formats.md, section 8.
const (
	snapshotMagic     = "starling/v1/snapshot\x00"
	snapshotVersion   = 1
	snapshotSuffix    = ".snap"
	damagedSnapshot   = "damaged" // the last one that was set aside
	temporarySuffix   = ".tmp"
	maxSnapshotHeader = 64 << 10
	retainedSnapshots = 2
	roomCheck         = 4 << 20 // bytes written between two checks of free space
)

// snapshotStore keeps the snapshots of one group in one directory. It implements raft.SnapshotStore.
type snapshotStore struct {
	dir   string
	disk  *disk.Disk
	added func(index, term uint64) // called when a snapshot is complete, if not nil
	lost  func(error)              // called when a damaged snapshot was set aside, if not nil

	mu       sync.Mutex
	sum      Sum  // of the newest snapshot; zero if unknown
	expected *Sum // required of a snapshot from the leader; nil accepts any
}

func openSnapshots(dir string, on *disk.Disk) (*snapshotStore, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	left, err := filepath.Glob(filepath.Join(dir, "*"+temporarySuffix))
	if err != nil {
		return nil, err
	}
	for _, f := range left {
		if err := os.Remove(f); err != nil {
			return nil, err
		}
	}
	return &snapshotStore{dir: dir, disk: on}, nil
}

// Create opens a sink for a new snapshot.
func (s *snapshotStore) Create(version raft.SnapshotVersion, index, term uint64, conf raft.Configuration,
	confIndex uint64, _ raft.Transport) (raft.SnapshotSink, error) {
	if s.disk.Room().Level >= disk.Full {
		if err := s.reap(1); err != nil {
			return nil, err
		}
	}
	f, err := os.CreateTemp(s.dir, "*"+temporarySuffix)
	if err != nil {
		return nil, err
	}
	return &sink{store: s, file: f, sum: sha256.New(), state: sha256.New(), sent: true,
		meta: raft.SnapshotMeta{
			Version: version, Index: index, Term: term, Configuration: conf, ConfigurationIndex: confIndex,
		}}, nil
}

// expect sets the Sum that the next snapshot from the leader must have. Nil accepts any.
func (s *snapshotStore) expect(sum *Sum) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.expected = sum
}

// newest returns the Sum of the newest snapshot, once it is known.
func (s *snapshotStore) newest() Sum {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.sum
}

// read computes the Sum of the newest snapshot from an earlier run.
func (s *snapshotStore) read() error {
	metas, err := s.List()
	if err != nil || len(metas) == 0 {
		return err
	}
	m, r, err := s.Open(metas[0].ID)
	if err != nil {
		return err
	}
	defer r.Close()
	state := sha256.New()
	if _, err := io.Copy(state, r); err != nil {
		return err
	}
	s.recordSum(Sum{Index: m.Index, Term: m.Term, Size: uint64(m.Size), Digest: [32]byte(state.Sum(nil))})
	return nil
}

// findIntact sets damaged snapshots aside until it finds an intact one. The log may reach back to that one.
func (s *snapshotStore) findIntact() error {
	metas, err := s.List()
	for _, m := range metas {
		_, r, err := s.Open(m.ID)
		if err == nil {
			return r.Close()
		}
		if !errors.Is(err, fault.Corrupt) {
			return err
		}
	}
	return err
}

func (s *snapshotStore) recordSum(sum Sum) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if sum.Index >= s.sum.Index {
		s.sum = sum
	}
}

// List returns the snapshots' metadata, newest first. It sets aside those with a damaged header.
func (s *snapshotStore) List() ([]*raft.SnapshotMeta, error) {
	entries, err := os.ReadDir(s.dir)
	if err != nil {
		return nil, err
	}
	var metas []*raft.SnapshotMeta
	for _, e := range slices.Backward(entries) { // names sort by index and term
		id, ok := strings.CutSuffix(e.Name(), snapshotSuffix)
		if !ok {
			continue
		}
		meta, f, err := s.open(id)
		switch {
		case err == nil:
			_ = f.Close()
			metas = append(metas, meta)
		case errors.Is(err, fault.Corrupt):
			_ = s.setAside(id, err)
		case errors.Is(err, fault.ErrNewer):
			return nil, err
		}
	}
	return metas, nil
}

// setAside takes a damaged snapshot out of use, because Raft would keep offering it.
func (s *snapshotStore) setAside(id string, why error) error {
	err := os.Rename(filepath.Join(s.dir, id+snapshotSuffix), filepath.Join(s.dir, damagedSnapshot))
	if s.lost != nil {
		s.lost(why)
	}
	return errors.Join(why, err)
}

// Open verifies a snapshot and returns its state for reading. It sets a damaged snapshot aside.
func (s *snapshotStore) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	op := fmt.Sprintf("open snapshot %q", id)
	meta, f, err := s.open(id)
	if err != nil {
		return nil, nil, err
	}
	bodyAt, err := f.Seek(0, io.SeekCurrent)
	if err == nil {
		err = verifySnapshot(f, bodyAt+meta.Size, nil)
	}
	r := &stateReader{file: f, sum: sha256.New(), left: meta.Size}
	if err == nil {
		_, err = io.Copy(r.sum, io.NewSectionReader(f, 0, bodyAt))
	}
	if err == nil {
		_, err = f.Seek(bodyAt, io.SeekStart)
	}
	if err != nil {
		_ = f.Close()
		return nil, nil, s.setAside(id, fault.Wrap(fault.Corrupt, op, err))
	}
	return meta, r, nil
}

// stateReader reads the state of a verified snapshot. A disk may return different bytes on the second read,
// so it withholds the last bytes until the digest has matched again.
type stateReader struct {
	file *os.File
	sum  hash.Hash // of the bytes read so far
	left int64
}

func (r *stateReader) Read(b []byte) (int, error) {
	if r.left == 0 {
		return 0, io.EOF
	}
	n, err := r.file.Read(b[:min(int64(len(b)), r.left)])
	r.sum.Write(b[:n])
	if r.left -= int64(n); r.left == 0 {
		var want [sha256.Size]byte
		if _, err := io.ReadFull(r.file, want[:]); err != nil || want != [sha256.Size]byte(r.sum.Sum(nil)) {
			return 0, fault.New(fault.Corrupt, "read snapshot", "it has changed since it was checked")
		}
	}
	return n, err
}

func (r *stateReader) Close() error { return r.file.Close() }

// open reads a snapshot's header and leaves the file at the first byte of the state.
func (s *snapshotStore) open(id string) (*raft.SnapshotMeta, *os.File, error) {
	op := fmt.Sprintf("open snapshot %q", id)
	if filepath.Base(id) != id {
		return nil, nil, fault.New(fault.Invalid, op, "is not a snapshot name")
	}
	f, err := os.Open(filepath.Join(s.dir, id+snapshotSuffix))
	if err != nil {
		return nil, nil, fault.Wrap(fault.NotFound, op, err)
	}
	meta, err := readSnapshotHeader(f)
	if err != nil {
		_ = f.Close()
		if errors.Is(err, fault.ErrNewer) {
			return nil, nil, err
		}
		return nil, nil, fault.Wrap(fault.Corrupt, op, err)
	}
	meta.ID = id
	return meta, f, nil
}

// applied returns the FSM's applied index in the newest snapshot. meta is nil if there is no snapshot.
func (s *snapshotStore) applied() (index uint64, meta *raft.SnapshotMeta, err error) {
	metas, err := s.List()
	if err != nil || len(metas) == 0 {
		return 0, nil, err
	}
	_, f, err := s.open(metas[0].ID)
	if err != nil {
		return 0, nil, err
	}
	defer f.Close()
	var prefix [snapshotPrefix]byte
	if _, err := io.ReadFull(f, prefix[:]); err != nil {
		return 0, nil, fault.Wrap(fault.Corrupt, "read snapshot", err)
	}
	return binary.BigEndian.Uint64(prefix[:8]), metas[0], nil
}

// reap deletes all but the newest snapshots.
func (s *snapshotStore) reap(keep int) error {
	metas, err := s.List()
	if err != nil || len(metas) <= keep {
		return err
	}
	for _, m := range metas[keep:] {
		// Windows keeps a snapshot that is being read. The next call removes it.
		if err := os.Remove(filepath.Join(s.dir, m.ID+snapshotSuffix)); err != nil && runtime.GOOS != "windows" {
			return err
		}
	}
	return nil
}
