package supervisor

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/starling-swarm/starling/internal/fault"
)

func TestUnreadableFileIsProbed(t *testing.T) {
	path := filepath.Join(t.TempDir(), "segment")
	if err := os.Mkdir(path, 0o700); err != nil {
		t.Fatal(err)
	}
	_, unreadable := os.ReadFile(path)
	a := attempts{damage: fault.Wrap(fault.Corrupt, "read segments", unreadable)}
	if a.isReadableAgain() {
		t.Error("got readable, want not")
	}
	if err := errors.Join(os.Remove(path), os.WriteFile(path, make([]byte, 3*probeBytes+1), 0o600)); err != nil {
		t.Fatal(err)
	}
	if !a.isReadableAgain() {
		t.Error("got unreadable, want readable")
	}
}
