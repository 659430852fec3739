package swarm

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// removeLastCopies deletes the temporary stores that a crash during a backup of release 0.5 has left in a replica's
// directory.
func removeLastCopies(dir string) (err error) {
	names, _ := fs.Glob(os.DirFS(dir), "last-copy*") // fails only for a malformed pattern
	for _, name := range names {
		err = errors.Join(err, os.RemoveAll(filepath.Join(dir, name)))
	}
	return err
}
