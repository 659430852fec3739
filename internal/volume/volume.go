// Package volume examines the file system that holds a directory.
package volume

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// Shared reports whether writing to one directory takes space from the other. It is false if that is unknown.
func Shared(a, b string) bool {
	if sameDevice(a, b) {
		return true
	}
	// The volumes of a btrfs or ZFS pool are different devices with the same free space.
	const writtenMeanwhile = 1 << 20
	freeA, _, errA := Free(a)
	freeB, _, errB := Free(b)
	return errA == nil && errB == nil && max(freeA, freeB)-min(freeA, freeB) < writtenMeanwhile
}

// ErrNoMapping is in the chain of the error of CheckMapping.
var ErrNoMapping = errors.New("its file system cannot map files into memory, which a node's database needs")

// CheckMapping returns an error if files in dir cannot be mapped into memory. dir need not exist yet. A directory that
// takes no file passes: a node must start on a full disk, and the caller's own writes name other causes better.
func CheckMapping(dir string) error {
	existing := dir
	for {
		if _, err := os.Stat(existing); err == nil || existing == filepath.Dir(existing) {
			break
		}
		existing = filepath.Dir(existing)
	}
	f, err := os.CreateTemp(existing, ".mapping-")
	if err != nil {
		return nil
	}
	defer os.Remove(f.Name())
	defer f.Close()
	if f.Truncate(int64(os.Getpagesize())) != nil {
		return nil
	}
	return checkFile(f)
}

func checkFile(f *os.File) error {
	if err := mapPage(f); err != nil {
		return fmt.Errorf("%w (mmap: %w); use a directory on the disk itself, not on a pool such as mergerfs",
			ErrNoMapping, err)
	}
	return nil
}
