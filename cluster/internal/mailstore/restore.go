package mailstore

import (
	"errors"
	"io"
	"maps"
	"os"
	"runtime"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/safefile"
)

// restoreChunk is the bytes of rows that one transaction of a restore writes. bbolt needs several times as much
// memory for small rows.
const restoreChunk = 2 << 20

// Restore replaces the whole state with the snapshot in a stream. Errors: those of Receive and RestoreKept.
func (s *Store) Restore(r io.Reader) error {
	kept, err := s.Receive(r)
	if err != nil {
		return err
	}
	return errors.Join(s.RestoreKept(kept.Name), s.Drop(kept.Name))
}

// RestoreKept replaces the whole state with a kept snapshot. It reads only permanent records. The new file is
// complete and on disk before it takes the old one's name: on an error, and after a crash at any point, the store
// holds one of the two states. Errors: Corrupt, Internal.
func (s *Store) RestoreKept(name string) error {
	next := s.path + ".restore"
	if err := removeIfThere(next); err != nil {
		return fault.Wrap(fault.Internal, "restore mailbox store", err)
	}
	defer s.segments.pin()()
	if err := s.writeRestored(next, name); err != nil {
		return errors.Join(classified("restore mailbox store", err), removeIfThere(next))
	}
	s.leaving.Store(true)
	defer s.Compact()
	defer s.leaving.Store(false)
	s.mu.Lock()
	s.pending.await()
	old := s.db
	db, err := s.swap(next)
	if err == nil {
		s.db = db
		err = s.reload()
	}
	s.mu.Unlock()
	if err != nil {
		return s.fail(err)
	}
	s.failed.Store(nil) // the damaged state was replaced
	_ = old.Close()     // its file is already unlinked
	return s.protect(db)
}

// swap renames the file next to the store's path and opens it.
func (s *Store) swap(next string) (*database, error) {
	if runtime.GOOS == "windows" { // it replaces no open file
		_ = s.db.Close()
	}
	if err := safefile.Rename(next, s.path); err != nil {
		return nil, err
	}
	return openFile(s.path, &s.segments)
}

// writeRestored writes the rows of an outline into a new tree at path.
func (s *Store) writeRestored(path, name string) (err error) {
	in, err := openOutline(s.dir, name)
	if err != nil {
		return err
	}
	defer in.close()
	db, err := openBolt(path, os.O_RDWR, &s.segments)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	err = initialise(db.DB)
	for done := false; err == nil && !done; {
		err = db.update(func(w *writer) (err error) {
			if done, err = in.copyTo(w); err != nil {
				return err
			}
			maps.Copy(w.after, in.segments)
			return w.commit(position{in.index, in.term, in.Checksum})
		})
	}
	return err
}

// copyTo writes the next chunk of rows. done is set at the end of the stream.
func (r *outlineReader) copyTo(w *writer) (done bool, err error) {
	for size := 0; size < restoreChunk; {
		t, key, stored, err := r.row()
		if err != nil || t == 0 {
			return true, err
		}
		b, err := w.table(t)
		if err == nil {
			err = b.Put(key, stored)
		}
		if err != nil {
			return false, err
		}
		size += len(key) + len(stored)
	}
	return false, nil
}
