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
