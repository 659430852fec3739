package attachments

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Save tries another name for as long as one is taken.
func TestNameThatTheFileSystemRefusesIsNotTaken(t *testing.T) {
	from := filepath.Join(t.TempDir(), "part")
	if err := os.WriteFile(from, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := giveName(from, from+strings.Repeat("x", 300)); err == nil || errors.Is(err, os.ErrExist) {
		t.Errorf("a name that is too long: got %v, want the file system's error", err)
	}
	if err := giveName(from, from); !errors.Is(err, os.ErrExist) {
		t.Errorf("a name that is taken: got %v, want that it exists", err)
	}
}
