package safefile

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/starling-swarm/starling/internal/volume"
)

func TestRootKeepsTheOwnerOfAFileInTheirDirectory(t *testing.T) {
	const user = 4321
	for dirOwner, want := range map[int]int{user: user, 0: 0} {
		path := filepath.Join(t.TempDir(), "settings")
		if err := errors.Join(Replace(path, nil), os.Chown(path, user, user), os.Chown(filepath.Dir(path), dirOwner, 0)); err != nil {
			t.Skipf("needs root: %v", err)
		}
		err := Replace(path, []byte("new"))
		info, statErr := os.Stat(path)
		if err := errors.Join(err, statErr); err != nil {
			t.Fatal(err)
		}
		if got, _ := volume.Owner(info); got != want {
			t.Errorf("in a directory of user %d: got the owner %d, want %d", dirOwner, got, want)
		}
	}
}
