package profile

import (
	"path/filepath"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/volume"
)

// checkOwner refuses root the profile of another user, who could not read the files that root would add to it.
func checkOwner(dir string) error {
	owner, locked := volume.LocksOut(filepath.Join(dir, "store.db"), dir)
	if !locked {
		return nil
	}
	return fault.New(fault.Denied, "open profile",
		"%s belongs to user %d, who could not read what root writes there: run the command as that user, as with sudo -u '#%d'",
		dir, owner, owner)
}
