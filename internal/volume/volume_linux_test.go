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

func TestShared(t *testing.T) {
	dir := t.TempDir()
	for other, want := range map[string]bool{t.TempDir(): true, "/proc": false, filepath.Join(dir, "missing"): false} {
		if got := Shared(dir, other); got != want {
			t.Errorf("%s: got %v, want %v", other, got, want)
		}
	}
}
