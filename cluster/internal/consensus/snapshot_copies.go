package consensus

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// dropCopies frees the space of the copies that earlier releases made of a Keeper's state, without which a full disk
// could take no further snapshot. The newest becomes a snapshot without a state, which the leader replaces. The FSM
// must have reached it.
func (s *snapshotStore) dropCopies() error {
	headers, err := s.headers()
	if err != nil || s.keeper == nil || len(headers) == 0 || headers[0].kept != nil {
		return err
	}
	prefix, err := s.prefixOf(headers[0])
	if err != nil {
		return err
	}
	if err := os.Remove(filepath.Join(s.dir, damagedSnapshot)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := s.reap(1); err != nil {
		return err
	}
	return s.writeKept(headers[0].SnapshotMeta, &keptState{prefix: prefix})
}
