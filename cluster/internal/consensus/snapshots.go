package consensus

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/hashicorp/raft"
	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/cluster/internal/disk"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/safefile"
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
	roomCheck         = 4 << 20 // bytes of a snapshot between two looks at the disk
)

// snapshotStore keeps the snapshots of one group in one directory. It implements raft.SnapshotStore.
type snapshotStore struct {
	dir   string
	disk  *disk.Disk
	added func(index, term uint64) // called when a snapshot is complete, if not nil
	lost  func(error)              // called when a damaged snapshot was set aside, if not nil

	mu       sync.Mutex
	sum      Sum  // of the newest snapshot; zero: not known
	expected *Sum // of the one that a leader sends; nil: any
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
	return &sink{store: s, file: f, sum: sha256.New(), state: sha256.New(), sent: true, meta: raft.SnapshotMeta{
		Version: version, Index: index, Term: term, Configuration: conf, ConfigurationIndex: confIndex,
	}}, nil
}

// expect says what the next snapshot that a leader sends has to add up to; nil: anything.
func (s *snapshotStore) expect(sum *Sum) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.expected = sum
}

// newest returns what the newest snapshot adds up to, once that is known.
func (s *snapshotStore) newest() Sum {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.sum
}

// read finds out what the newest snapshot adds up to that an earlier run left.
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

// findIntact reads the snapshots until one is whole; those before it are set aside. The log may reach back to
// it.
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

// List returns what is known of the snapshots, the newest first. Those whose header is damaged are set aside.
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

// setAside takes a damaged snapshot out of use, since Raft would offer it again and again.
func (s *snapshotStore) setAside(id string, why error) error {
	err := os.Rename(filepath.Join(s.dir, id+snapshotSuffix), filepath.Join(s.dir, damagedSnapshot))
	if s.lost != nil {
		s.lost(why)
	}
	return errors.Join(why, err)
}

// Open returns a snapshot's state for reading, after it has checked all of it. A damaged one is set aside.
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

// stateReader reads the state in a snapshot that was checked. A disk may give other bytes the second time, so
// it keeps the last ones back unless the digest is right again.
type stateReader struct {
	file *os.File
	sum  hash.Hash // of all that lies before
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
		return nil, nil, fault.New(fault.Invalid, op, "is no name of a snapshot")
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

// applied returns the FSM's applied index of the newest snapshot; ok is false if there is no snapshot.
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
		if err := os.Remove(filepath.Join(s.dir, m.ID+snapshotSuffix)); err != nil {
			return err
		}
	}
	return nil
}

// sink writes one snapshot.
type sink struct {
	store      *snapshotStore
	meta       raft.SnapshotMeta
	file       *os.File
	sum, state hash.Hash // of the whole file, and of the state in it
	sent       bool      // by a leader
	begun      bool      // the header is written
	unchecked  int       // bytes for which there is room
	done       bool
}

func (k *sink) ID() string { return fmt.Sprintf("%020d-%020d", k.meta.Index, k.meta.Term) }

// endAt says with which entry the snapshot ends that this replica takes itself.
func (k *sink) endAt(index, term uint64) { k.meta.Index, k.meta.Term, k.sent = index, term, false }

func (k *sink) Write(p []byte) (int, error) {
	if err := k.begin(); err != nil {
		return 0, err
	}
	n, err := k.write(p)
	k.state.Write(p[:n])
	k.meta.Size += int64(n)
	return n, err
}

func (k *sink) write(p []byte) (int, error) {
	if k.unchecked -= len(p); k.unchecked < 0 {
		k.unchecked = roomCheck
		if !k.store.disk.Spares(roomCheck) {
			return 0, disk.NoRoom("write snapshot") // the log needs what is left
		}
	}
	n, err := k.file.Write(p)
	k.sum.Write(p[:n])
	return n, err
}

// begin writes the header before the first byte of the state.
func (k *sink) begin() error {
	if k.begun {
		return nil
	}
	k.begun = true
	header, err := encodeSnapshotHeader(&k.meta)
	if err == nil {
		_, err = k.write(header)
	}
	return err
}

// check compares what a leader sent with what was expected of it.
func (k *sink) check(got Sum) error {
	k.store.mu.Lock()
	defer k.store.mu.Unlock()
	if want := k.store.expected; k.sent && want != nil && got != *want {
		return fault.New(fault.Denied, "install snapshot", "has digest %x, want %x as other replicas have it",
			got.Digest[:4], want.Digest[:4])
	}
	return nil
}

// Close makes the snapshot durable and gives it its name. After Cancel, or a second time, it does nothing.
func (k *sink) Close() error {
	if k.done {
		return nil
	}
	sum := Sum{Index: k.meta.Index, Term: k.meta.Term, Size: uint64(k.meta.Size),
		Digest: [32]byte(k.state.Sum(nil))}
	err := k.begin()
	if err == nil {
		err = k.check(sum)
	}
	if err == nil {
		_, err = k.file.Write(k.sum.Sum(nil))
	}
	if err == nil {
		err = k.file.Sync()
	}
	if err != nil {
		_ = k.Cancel()
		return err
	}
	k.done = true
	if err := k.file.Close(); err != nil {
		return err
	}
	if err := safefile.Rename(k.file.Name(), filepath.Join(k.store.dir, k.ID()+snapshotSuffix)); err != nil {
		return err
	}
	k.store.recordSum(sum)
	if k.store.added != nil {
		k.store.added(sum.Index, sum.Term)
	}
	return k.store.reap(retainedSnapshots)
}

// Cancel drops the snapshot.
func (k *sink) Cancel() error {
	if k.done {
		return nil
	}
	k.done = true
	err := k.file.Close()
	if rm := os.Remove(k.file.Name()); err == nil {
		err = rm
	}
	return err
}

// verifySnapshot checks the digest over the first n bytes of f. read, if not nil, is called with the bytes of
// each read; an error of it is returned.
func verifySnapshot(f *os.File, n int64, read func(bytes int) error) error {
	if _, err := f.Seek(0, io.SeekStart); err != nil {
		return err
	}
	sum := sha256.New()
	if _, err := io.CopyN(sum, meteredReader{f, read}, n); err != nil {
		return err
	}
	digest, err := io.ReadAll(io.LimitReader(f, sha256.Size+1))
	if err != nil {
		return err
	}
	if !bytes.Equal(digest, sum.Sum(nil)) {
		return fault.New(fault.Corrupt, "", "digest does not match")
	}
	return nil
}

// encodeSnapshotHeader: magic | version u8 | bytes[u24] of { raft version u8 | index u64 | term u64 |
// configuration index u64 | count u16 | count times (suffrage u8 | bytes[u8] server ID) }.
func encodeSnapshotHeader(m *raft.SnapshotMeta) ([]byte, error) {
	b := cryptobyte.NewBuilder(nil)
	b.AddBytes([]byte(snapshotMagic))
	b.AddUint8(snapshotVersion)
	b.AddUint24LengthPrefixed(func(b *cryptobyte.Builder) {
		b.AddUint8(uint8(m.Version))
		b.AddUint64(m.Index)
		b.AddUint64(m.Term)
		b.AddUint64(m.ConfigurationIndex)
		b.AddUint16(uint16(len(m.Configuration.Servers)))
		for _, s := range m.Configuration.Servers {
			b.AddUint8(uint8(s.Suffrage))
			b.AddUint8LengthPrefixed(func(b *cryptobyte.Builder) { b.AddBytes([]byte(s.ID)) })
		}
	})
	return b.Bytes()
}

// readSnapshotHeader reads a header and fills in the size of the state that follows it.
func readSnapshotHeader(f *os.File) (*raft.SnapshotMeta, error) {
	var fixed [len(snapshotMagic) + 4]byte
	if _, err := io.ReadFull(f, fixed[:]); err != nil {
		return nil, err
	}
	rest, ok := bytes.CutPrefix(fixed[:], []byte(snapshotMagic))
	if !ok {
		return nil, fault.New(fault.Corrupt, "", "does not begin as a snapshot")
	}
	if info, err := f.Stat(); err == nil && rest[0] > snapshotVersion &&
		verifySnapshot(f, info.Size()-sha256.Size, nil) == nil { // the version is not a flipped bit
		return nil, fault.Newer("read snapshot "+filepath.Base(f.Name()), int(rest[0]), snapshotVersion)
	}
	if rest[0] != snapshotVersion {
		return nil, fault.New(fault.Corrupt, "", "version %d, want %d", rest[0], snapshotVersion)
	}
	n := int(rest[1])<<16 | int(rest[2])<<8 | int(rest[3])
	if n > maxSnapshotHeader {
		return nil, fault.New(fault.Corrupt, "", "header of %d bytes, limit is %d", n, maxSnapshotHeader)
	}
	header := make([]byte, n)
	if _, err := io.ReadFull(f, header); err != nil {
		return nil, err
	}
	meta, err := decodeSnapshotHeader(header)
	if err != nil {
		return nil, err
	}
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	meta.Size = info.Size() - int64(len(fixed)+n+sha256.Size)
	if meta.Size < 0 {
		return nil, fault.New(fault.Corrupt, "", "ends before its digest")
	}
	return meta, nil
}

func decodeSnapshotHeader(header []byte) (*raft.SnapshotMeta, error) {
	corrupt := func(what string) error {
		return fault.New(fault.Corrupt, "decode snapshot header", "%s",
			what)
	}
	s := cryptobyte.String(header)
	var m raft.SnapshotMeta
	var version uint8
	var count uint16
	if !s.ReadUint8(&version) || !s.ReadUint64(&m.Index) || !s.ReadUint64(&m.Term) ||
		!s.ReadUint64(&m.ConfigurationIndex) || !s.ReadUint16(&count) {
		return nil, corrupt("ends within its fixed fields")
	}
	if version > raft.SnapshotVersionMax {
		return nil, corrupt(fmt.Sprintf("raft version %d, want at most %d", version, raft.SnapshotVersionMax))
	}
	m.Version = raft.SnapshotVersion(version)
	for range count {
		var suffrage uint8
		var text cryptobyte.String
		if !s.ReadUint8(&suffrage) || !s.ReadUint8LengthPrefixed(&text) {
			return nil, corrupt("ends within a server")
		}
		if suffrage > uint8(raft.Nonvoter) {
			return nil, corrupt(fmt.Sprintf("suffrage %d", suffrage))
		}
		id, err := ParseServerID(string(text))
		if err != nil {
			return nil, fault.Wrap(fault.Corrupt, "decode snapshot header", err)
		}
		m.Configuration.Servers = append(m.Configuration.Servers, raft.Server{
			Suffrage: raft.ServerSuffrage(suffrage),
			ID:       raft.ServerID(id.String()), Address: raft.ServerAddress(id.String()),
		})
	}
	if !s.Empty() {
		return nil, corrupt("has bytes after its end")
	}
	return &m, nil
}
