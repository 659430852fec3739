package volume

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

func TestCheckMappingLeavesNothing(t *testing.T) {
	dir := t.TempDir()
	if err := CheckMapping(filepath.Join(dir, "node", "data")); err != nil {
		t.Error(err)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("got %v, %v; want an empty directory", left, err)
	}
}

// A pipe fails with the same error as a file on mergerfs.
func TestFileThatCannotBeMappedIsExplained(t *testing.T) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	defer w.Close()
	if err := checkFile(r); !errors.Is(err, ErrNoMapping) || !errors.Is(err, syscall.ENODEV) {
		t.Errorf("got %v, want ErrNoMapping with its cause", err)
	}
}

func TestSpaceIsCountedInFragments(t *testing.T) {
	virtiofs := syscall.Statfs_t{Bsize: 1 << 20, Frsize: 4096, Blocks: 1000, Bavail: 10}
	if free, total := sizesOf(&virtiofs); free != 10*4096 || total != 1000*4096 {
		t.Errorf("got %d of %d bytes", free, total)
	}
}

func TestFileSystemWithoutSizesIsNotFull(t *testing.T) {
	if free, _, err := Free("/proc"); !errors.Is(err, errors.ErrUnsupported) {
		t.Errorf("got %d, %v, want ErrUnsupported", free, err)
	}
}

func TestOccupiedFileIsNotSparse(t *testing.T) {
	const size = 1 << 20
	f, err := os.Create(filepath.Join(t.TempDir(), "reserve"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if err := f.Truncate(size); err != nil || !IsSparse(f) {
		t.Errorf("got %v, want a sparse file", err)
	}
	if err := Occupy(f, 0, size); err != nil || IsSparse(f) {
		t.Errorf("got %v, want a file that takes its size", err)
	}
}

func TestShared(t *testing.T) {
	dir := t.TempDir()
	for other, want := range map[string]bool{t.TempDir(): true, "/proc": false, filepath.Join(dir, "missing"): false} {
		if got := Shared(dir, other); got != want {
			t.Errorf("%s: got %v, want %v", other, got, want)
		}
	}
}
