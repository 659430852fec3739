package profile

import (
	"os"
	"path/filepath"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/volume"
)

// checkOwner refuses root the profile of another user, who could not read the files that root would add to it.
func checkOwner(dir string) error {
	store, err := os.Stat(filepath.Join(dir, "store.db"))
	if os.Geteuid() != 0 || err != nil {
		return nil
	}
	owner, _ := volume.Owner(store)
	if owner == 0 || ownsNewFiles(dir, owner) {
		return nil
	}
	return fault.New(fault.Denied, "open profile",
		"%s belongs to user %d, who could not read what root writes there: run the command as that user, as with sudo -u '#%d'",
		dir, owner, owner)
}

// ownsNewFiles reports whether dir gives its files to a user whoever makes them, as on FAT and many network shares.
func ownsNewFiles(dir string, uid int) bool {
	f, err := os.CreateTemp(dir, ".owner-")
	if err != nil {
		return false
	}
	defer os.Remove(f.Name())
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return false
	}
	owner, _ := volume.Owner(info)
	return owner == uid
}
