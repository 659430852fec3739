// Package safefile replaces files atomically: a crash, a power loss or a full disk leaves either the old or
// the new contents.
//
// Replace writes and syncs a temporary file, renames it over the target and syncs the directory. A crash may
// leave a file NAME.new with a random suffix, which nothing reads. Errors are those of package os, for the
// caller to classify.
package safefile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"runtime"

	"github.com/starling-swarm/starling/internal/volume"
)

// Replace makes b the contents of the file at path, which only its owner may read. When it returns nil they
// are on disk under that name; on an error the file is as it was, unless only the last sync failed: then the
// new contents are there, and may be gone after a power cut.
func Replace(path string, b []byte) error { return ReplaceMode(path, b, 0o600) }

// ReplaceMode is Replace for a file that others may read: the file gets exactly the mode given.
func ReplaceMode(path string, b []byte, mode fs.FileMode) error {
	return ReplaceWith(path, mode, func(f *os.File) error {
		_, err := f.Write(b)
		return err
	})
}

// ReplaceWith is ReplaceMode for contents that write puts into the new file. Its error leaves the old one.
func ReplaceWith(path string, mode fs.FileMode, write func(*os.File) error) error {
	f, err := os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".new*")
	if err != nil {
		return err
	}
	keepOwner(f, path)
	err = f.Chmod(mode)
	if err == nil {
		err = write(f)
	}
	if err == nil {
		err = f.Sync()
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	if err := os.Rename(f.Name(), path); err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return SyncDir(filepath.Dir(path))
}

// keepOwner gives a file that root makes the owner of the one that it replaces. It requires that user to own the directory
// too, so that nobody gets a secret by putting a file in its way.
func keepOwner(f *os.File, replaced string) {
	if os.Geteuid() != 0 {
		return
	}
	old, err := os.Lstat(replaced)
	if err != nil {
		return
	}
	dir, err := os.Stat(filepath.Dir(replaced))
	if err != nil {
		return
	}
	uid, gid := volume.Owner(old)
	if dirUID, _ := volume.Owner(dir); uid == dirUID {
		_ = f.Chown(uid, gid) // some file systems have no owners
	}
}

var temporaryName = regexp.MustCompile(`\.new[0-9]+$`)

// Target returns the name that a temporary file of Replace was to get. It returns any other name as it is.
func Target(name string) (target string, temporary bool) {
	target = temporaryName.ReplaceAllString(name, "")
	return target, target != name
}

// Rename gives a file that is complete and synced the name to, in the same directory, and makes that durable.
func Rename(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return err
	}
	return SyncDir(filepath.Dir(to))
}

// SyncDir makes the names in a directory durable: files that were made, renamed or removed there.
// Windows cannot sync a directory, and relies on the file system's journal.
func SyncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	if runtime.GOOS == "windows" {
		return d.Close()
	}
	return errors.Join(d.Sync(), d.Close())
}
