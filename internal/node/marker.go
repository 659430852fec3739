package node

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/starling-swarm/starling/internal/safefile"
)

// ErrMarker is in the chain of the error for a marker file that cannot be used.
var ErrMarker = errors.New("the node cannot record that it has run")

// marker is the file with the newest incarnation that has run. It lies outside the data directory, so that a node that
// has lost that does not vote a second time.
type marker struct {
	path      string
	besideKey string // the default path, which still counts after another was configured
}

func (c *Config) marker() marker {
	besideKey := c.IdentityFile + ".ran"
	return marker{path: cmp.Or(c.MarkerFile, besideKey), besideKey: besideKey}
}

// checkOutside refuses a configured marker that would be lost with the data directory, which must exist.
func (m marker) checkOutside(dataDir string) error {
	if m.path == m.besideKey {
		return nil
	}
	data, dataErr := realPath(dataDir)
	dir, dirErr := realPath(filepath.Dir(m.path))
	if err := cmp.Or(dataErr, dirErr); err != nil {
		return fmt.Errorf("%w in %s: %w", ErrMarker, m.path, err)
	}
	if rel, err := filepath.Rel(data, dir); err == nil && filepath.IsLocal(rel) {
		return fmt.Errorf("%w in %s: it is inside the data directory", ErrMarker, m.path)
	}
	// A mistyped path must not overwrite a key.
	if info, err := os.Stat(m.path); err == nil && (!info.Mode().IsRegular() || info.Size() > maxMarker) {
		return fmt.Errorf("%w in %s: something else is there", ErrMarker, m.path)
	}
	return nil
}

// maxMarker is the size of the longest marker in bytes.
const maxMarker = int64(len("4294967295\n"))

func realPath(path string) (string, error) {
	abs, err := filepath.Abs(path)
	if err != nil {
		return "", err
	}
	return filepath.EvalSymlinks(abs)
}

// last returns the highest incarnation that has run. Errors: fs.ErrNotExist (none has), those of a damaged file.
func (m marker) last() (uint64, error) {
	own, ownErr := readMarker(m.path)
	former, formerErr := readMarker(m.besideKey)
	switch {
	case errors.Is(formerErr, fs.ErrNotExist):
		return own, ownErr
	case errors.Is(ownErr, fs.ErrNotExist):
		return former, formerErr
	}
	return max(own, former), cmp.Or(ownErr, formerErr)
}

func readMarker(path string) (uint64, error) {
	body, err := os.ReadFile(path)
	if err != nil {
		return 0, err
	}
	return strconv.ParseUint(strings.TrimSpace(string(body)), 10, 32)
}

// record makes the marker cover an incarnation. It writes nothing if it does already.
func (m marker) record(incarnation uint32) error {
	if last, err := readMarker(m.path); err == nil && last >= uint64(incarnation) {
		return nil
	}
	if err := safefile.Replace(m.path, fmt.Appendf(nil, "%d\n", incarnation)); err != nil {
		return fmt.Errorf("%w in %s: %w", ErrMarker, m.path, err)
	}
	return nil
}
