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
	path, err := os.MkdirTemp("", prefix+purpose)
	if err != nil {
		return nil, err
	}
	// Locked under another name first, or somebody else's sweep could come between.
	name := filepath.Join(path, alive)
	d := &Dir{Path: path, lock: flock.New(name + ".new")}
	locked, err := d.lock.TryLock()
	if err == nil && locked {
		err = os.Rename(name+".new", name)
	}
	if err != nil {
		return nil, errors.Join(err, d.Remove())
	}
	return d, nil
}

// Remove removes the directory and all that is in it.
func (d *Dir) Remove() error { return errors.Join(os.RemoveAll(d.Path), d.lock.Close()) }

// sweep removes the directories of processes that are gone. What cannot be removed stays for the next.
func sweep() {
	locks, _ := filepath.Glob(filepath.Join(os.TempDir(), prefix+"*", alive))
	for _, name := range locks {
		lock := flock.New(name)
		if free, err := lock.TryLock(); err == nil && free {
			_ = os.RemoveAll(filepath.Dir(name))
		}
		_ = lock.Close()
	}
}
