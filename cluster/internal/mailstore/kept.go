package mailstore

import (
	"bytes"
	"errors"
	"io"
	"path/filepath"

	"github.com/starling-swarm/starling/internal/safefile"
)

// OpenKept returns the stream of a kept snapshot. It stays readable after Prune. Reading verifies every row, and
// heals damaged records. Errors, also of Read: Corrupt, Unavailable (a peer may have the record), Internal.
func (s *Store) OpenKept(name string) (io.ReadCloser, error) {
	defer s.segments.pin()()
	in, err := openOutline(s.dir, name)
	if err != nil {
		return nil, err
	}
	r := &keptReader{in: in, files: resolver{segments: &s.segments}, release: s.segments.hold(in.segments)}
	r.files.heal = func(_ []byte, at pointer) error {
		_, err := s.healOrFail([]uint32{at.segment})
		return err
	}
	r.out = snapshotFormat.newWriter(&r.ready, in.index, in.term)
	return r, nil
}

// keptReader converts an outline to the stream of its snapshot.
type keptReader struct {
	in      *outlineReader
	files   resolver
	release func()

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
	if errors.Is(err, errPostponed) {
		return errHealing()
	}
	if err != nil {
		return err
	}
	return r.out.row(t, key, value)
}

func (r *keptReader) Close() error {
	r.in.close()
	r.files.close()
	r.release()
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

// Prune drops all kept snapshots but one, and the files of a Fetch that has ended.
func (s *Store) Prune(keep string) error {
	s.DiscardFetched()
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
