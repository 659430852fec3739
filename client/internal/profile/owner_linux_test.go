package profile

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/starling-swarm/starling/internal/fault"
)

func TestRootLeavesTheProfileOfAnotherUserAlone(t *testing.T) {
	dir := t.TempDir()
	store := filepath.Join(dir, "store.db")
	if err := errors.Join(os.WriteFile(store, nil, 0o600), os.Chown(store, 4321, 4321)); err != nil {
		t.Skipf("needs root: %v", err)
	}
	if _, err := Open(dir, ""); !errors.Is(err, fault.Denied) {
		t.Errorf("got %v, want a refusal", err)
	}
	if files, err := os.ReadDir(dir); err != nil || len(files) != 1 {
		t.Errorf("got the files %v, %v, want only the store", files, err)
	}
}
