package mailstore

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/starling-swarm/starling/internal/safefile"
)

// Clone creates a store with the current state in the empty directory dir. The two share their segments as for
// Borrow. Errors: those of Keep, Open and RestoreKept.
func (s *Store) Clone(dir string) (*Store, error) {
	kept, err := s.keepState()
	if err != nil {
		return nil, err
	}
	if err := errors.Join(Borrow(dir, s.dir), s.Drop(kept.Name)); err != nil {
		return nil, err
	}
	clone, err := Open(dir, Options{Disk: s.pending.disk})
	if err != nil {
		return nil, err
	}
	if err := clone.RestoreKept(kept.Name); err != nil {
		return nil, errors.Join(err, clone.Crash())
	}
	return clone, nil
}

// Borrow gives the store in dir, which is closed and has no tree yet, the kept snapshots of the store in from. The
// two share the files if the file system has hard links. from may be damaged, or in use.
func Borrow(dir, from string) error {
	names, err := outlineNames(from)
	if err != nil {
		return classified("borrow snapshots", err)
	}
	for _, name := range names {
		r, err := openOutline(from, name)
		if err != nil {
			continue
		}
		r.close()
		var files []string
		for id := range r.segments {
			files = append(files, (&segments{dir: segmentsDir}).path(id))
		}
		for _, file := range append(files, outlinePath("", name)) {
			err := linkOrCopy(filepath.Join(from, file), filepath.Join(dir, file))
			if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.EIO) {
				return classified("borrow snapshots", err)
			}
		}
	}
	return nil
}

// linkOrCopy durably gives the contents of a file a second name, unless that name exists.
func linkOrCopy(from, to string) error {
	if err := os.MkdirAll(filepath.Dir(to), 0o700); err != nil {
		return err
	}
	if err := os.Link(from, to); err == nil || errors.Is(err, fs.ErrExist) {
		return safefile.SyncDir(filepath.Dir(to))
	}
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	return safefile.ReplaceWith(to, 0o600, func(out *os.File) error {
		_, err := io.Copy(out, in)
		return err
	})
}
