package consensus

import (
	"errors"
	"os"
	"path/filepath"
	"strings"

	"github.com/starling-swarm/starling/internal/fault"
)

// CheckFormat refuses a replica in dir whose log or snapshots a newer release wrote. It changes nothing, and
// leaves damage for Open to find. Errors: Invalid (fault.ErrNewer).
func CheckFormat(dir string) error {
	if b, err := os.ReadFile(filepath.Join(dir, "log", walMetaFile)); err == nil {
		if _, err := decodeWALMeta(b); errors.Is(err, fault.ErrNewer) {
			return err
		}
	}
	s := &snapshotStore{dir: filepath.Join(dir, "snapshots")}
	entries, _ := os.ReadDir(s.dir)
	for _, e := range entries {
		_, f, err := s.open(strings.TrimSuffix(e.Name(), snapshotSuffix))
		if err == nil {
			_ = f.Close()
		} else if errors.Is(err, fault.ErrNewer) {
			return err
		}
	}
	return nil
}
