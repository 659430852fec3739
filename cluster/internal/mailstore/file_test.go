package mailstore

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/starling-swarm/starling/internal/fault"
)

// A lock that stayed held would make the next call, or Close, wait forever.
func TestLostMetaPagesLeaveNoLockHeld(t *testing.T) {
	for name, damage := range map[string]func(*database) error{
		"truncated": func(d *database) error { return d.file.Truncate(0) },
		"zeroed": func(d *database) error {
			_, err := d.file.WriteAt(make([]byte, 2*d.page), 0)
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), fileName)
			if err := makeFile(path); err != nil {
				t.Fatal(err)
			}
			d, err := openBolt(path, os.O_RDWR, nil)
			if err != nil {
				t.Fatal(err)
			}
			earlier, err := d.begin(false)
			if err != nil {
				t.Fatal(err)
			}
			if err := damage(d); err != nil {
				t.Fatal(err)
			}
			for _, writable := range []bool{false, true, false, true} {
				if _, err := d.begin(writable); !errors.Is(err, fault.Corrupt) {
					t.Errorf("begin(%t): got %v, want corrupt", writable, err)
				}
			}
			if err := errors.Join(earlier.Rollback(), d.Close()); err != nil {
				t.Error(err)
			}
		})
	}
}
