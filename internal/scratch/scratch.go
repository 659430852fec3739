// Package scratch provides temporary directories and buffers. It removes the directories that killed processes
// have left behind.
package scratch

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/gofrs/flock"
)

const (
	prefix = "starling-"
	// alive is a file in each directory that its owner has locked.
	alive = ".alive"
)

// Dir is a temporary directory.
type Dir struct {
	Path string
	lock *flock.Flock
}

// Make makes a directory whose name says what it is for. Names are short: paths of sockets in them are
// limited to some 100 bytes. Errors: those of package os.
func Make(purpose string) (*Dir, error) {
	sweep()
	for {
		path, err := os.MkdirTemp("", prefix+purpose)
		if err != nil {
			return nil, err
		}
		d := &Dir{Path: path, lock: flock.New(filepath.Join(path, alive))}
		locked, err := d.lock.TryLock()
		if err != nil {
			return nil, errors.Join(err, d.Remove())
		}
		// Another process's sweep may have come between the creation of the file and the lock. The file cannot be
		// locked under another name first, because Windows does not rename an open file.
		if _, err := os.Stat(d.lock.Path()); locked && err == nil {
			return d, nil
		}
		_ = d.lock.Close() // that sweep removes the directory
	}
}

// Remove removes the directory and all that is in it.
func (d *Dir) Remove() error {
	err := os.RemoveAll(d.Path)
	if closeErr := d.lock.Close(); err == nil {
		return closeErr
	}
	// Windows has kept the lock's file while it was open. Nothing else is removed without the lock.
	if left, _ := os.ReadDir(d.Path); len(left) > 1 || len(left) == 1 && left[0].Name() != alive {
		return err
	}
	_ = os.Remove(d.lock.Path()) // if a sweep has opened it meanwhile, that one removes it
	_ = os.Remove(d.Path)
	return nil
}

// sweep removes the directories of processes that are gone. What cannot be removed stays for the next.
func sweep() {
	locks, _ := filepath.Glob(filepath.Join(os.TempDir(), prefix+"*", alive))
	for _, name := range locks {
		d := &Dir{Path: filepath.Dir(name), lock: flock.New(name, flock.SetFlag(os.O_RDONLY))} // it may be gone
		if free, err := d.lock.TryLock(); err == nil && free {
			_ = d.Remove()
		}
		_ = d.lock.Close()
	}
}
