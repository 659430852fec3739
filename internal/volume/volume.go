// Package volume examines the file system that holds a directory.
package volume

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
)

// Free returns how many bytes the owner of dir may still write, and the size of the disk. It fails with
// errors.ErrUnsupported if the system or the file system does not tell: a full disk then shows only when a write fails.
func Free(dir string) (free, total uint64, err error) {
	free, total, err = measure(dir)
	if err != nil {
		return 0, 0, err
	}
	if total == 0 { // as with many FUSE file systems
		return 0, 0, errors.ErrUnsupported
	}
	return free, total, nil
}

// Occupy makes f, which has have bytes, take size bytes of its disk. It writes noise, because a file system may store
// zeros and preallocated blocks in no space.
func Occupy(f *os.File, have, size int64) error {
	if _, err := io.CopyN(io.NewOffsetWriter(f, have), rand.Reader, size-have); err != nil {
		return err
	}
	return f.Sync() // some allocate only now
}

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
