package mailstore

import (
	"bytes"
	"errors"
	"io"
	"path/filepath"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/safefile"
)

// OpenKept returns the stream of a kept snapshot. It stays readable after Prune. Reading verifies every row, and
// damage to a segment that the store uses fails the store. Errors, also of Read: Corrupt, Internal.
func (s *Store) OpenKept(name string) (io.ReadCloser, error) {
	unpin := s.segments.pin()
	in, err := openOutline(s.dir, name)
	if err != nil {
		unpin()
		return nil, err
	}
	r := &keptReader{store: s, in: in, files: resolver{segments: &s.segments}, unpin: unpin}
	r.out = snapshotFormat.newWriter(&r.ready, in.index, in.term)
	return r, nil
}

// keptReader converts an outline to the stream of its snapshot.
type keptReader struct {
	store *Store
	in    *outlineReader
	files resolver
	unpin func()

	out   *streamWriter // writes to ready
	ready bytes.Buffer
	err   error // returned after the bytes in ready
}

func (r *keptReader) Read(b []byte) (int, error) {
	for r.ready.Len() < len(b) && r.err == nil {
		r.err = r.copyRow()
	}
	if r.ready.Len() == 0 {
		return 0, r.err
	}
	return r.ready.Read(b)
}

// copyRow writes the next row. After the last, it writes the end of the stream and returns io.EOF.
func (r *keptReader) copyRow() error {
	t, key, stored, err := r.in.row()
	if err != nil {
		return err
	}
	if t == 0 {
		_ = r.out.end() // a bytes.Buffer returns no error
		return io.EOF
	}
	value, err := r.files.value(t, key, stored)
	if err == nil {
		return r.out.row(t, key, value)
	}
	if errors.Is(err, fault.Corrupt) && isPointer(t, stored) {
		if p, bad := decodePointer(key, stored); bad == nil {
			r.store.checkSegment(p.segment)
		}
	}
	return err
}

// checkSegment fails the store if it uses a segment that is damaged, because the next snapshot would have the same
// damage.
func (s *Store) checkSegment(id uint32) {
	err := s.segments.verify(id, s.segments.treeTable()[id].size, unmetered)
	if errors.Is(err, fault.Corrupt) && s.segments.inTree(id) {
		_ = s.fail(err)
	}
}

func (r *keptReader) Close() error {
	r.in.close()
	r.files.close()
	r.unpin()
	return nil
}

// CheckKept verifies the outline of a kept snapshot. Check covers the segments. Errors: Corrupt, Internal, and those
// of read.
func (s *Store) CheckKept(name string, read func(bytes int) error) error {
	_, err := checkOutline(s.dir, name, read)
	return err
}

// Drop deletes a kept snapshot, and the segments that only it uses.
func (s *Store) Drop(name string) error {
	path := outlinePath(s.dir, name)
	if err := errors.Join(removeIfThere(path), safefile.SyncDir(filepath.Dir(path))); err != nil {
		return classified("delete snapshot outline", err)
	}
	s.segments.dropOutline(name)
	s.Compact()
	return nil
}

// Prune drops all kept snapshots but one.
func (s *Store) Prune(keep string) error {
	names, err := outlineNames(s.dir)
	for _, name := range names {
		if name != keep {
			err = errors.Join(err, s.Drop(name))
		}
	}
	return err
}

// Freed returns the bytes of deleted mail that stay on disk until the next snapshot.
func (s *Store) Freed() uint64 {
	held := s.segments.held()
	s.pending.mu.RLock()
	defer s.pending.mu.RUnlock()
	return held + uint64(s.pending.fresh.freed)
}

// Reusable returns the size of the newest kept snapshot. Receive does not write again what a stream shares with it.
func (s *Store) Reusable() uint64 {
	if o := s.segments.newestOutline(); o != nil {
		return o.Size
	}
	return 0
}
