package node

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/gofrs/flock"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/safefile"
)

// asidePrefix begins the names of the directories to which Reset moves a node's files.
const asidePrefix = "before-reset-"

// ErrRunning is in the chain of the error for changing the files of a node that runs.
var ErrRunning = errors.New("the node is running")

// Remains are the files of a node, which keep another from being written in its place.
type Remains struct {
	Dir, DataDir string
	Files        []string // in the order in which Reset moves them
}

// FindRemains returns the files of the node whose configuration is, or would be, at the given path. It leaves out
// those outside the node's two directories, which other nodes may share.
func FindRemains(config string) (*Remains, error) {
	config, err := filepath.Abs(config)
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, "find the node's files", err)
	}
	s := Site{Out: filepath.Dir(config)}
	c := Defaults()
	if s.Packaged() {
		c.DataDir = PackagedData
	}
	c = s.resolved(c)
	if loaded, err := Load(Layers{File: config}); err == nil { // a damaged file is moved like any other
		c = loaded.Config
	}
	r := &Remains{Dir: s.Out, DataDir: c.DataDir}
	// The configuration comes last, so that a repeated call still finds the data directory.
	paths := slices.DeleteFunc(s.files(c), func(path string) bool { return path == config })
	for _, path := range append(paths, config) {
		_, err := os.Lstat(path)
		if errors.Is(err, fs.ErrPermission) {
			return nil, fault.Wrap(fault.Invalid, "find the node's files", err)
		}
		dir := filepath.Dir(path)
		if err == nil && (dir == r.Dir || dir == r.DataDir) && !slices.Contains(r.Files, path) {
			r.Files = append(r.Files, path)
		}
	}
	return r, nil
}

// Reset moves the files into new directories beside them, and returns those. It deletes nothing. Errors: Exists with
// ErrRunning, Invalid.
func (r *Remains) Reset(now time.Time) (aside []string, err error) {
	const op = "reset node"
	if path := filepath.Join(r.DataDir, lockFile); slices.Contains(r.Files, path) {
		lock := flock.New(path)
		ok, err := lock.TryLock()
		if err != nil {
			return nil, fault.Wrap(fault.Invalid, op, err)
		}
		if !ok {
			return nil, fault.Wrap(fault.Exists, op, ErrRunning)
		}
		defer lock.Close()
		if runtime.GOOS == "windows" { // it renames no open file, which also protects a node that starts meanwhile
			_ = lock.Close()
		}
	}
	for _, path := range r.Files {
		// Staying in the same directory also stays on the same disk.
		dir := filepath.Join(filepath.Dir(path), asidePrefix+now.UTC().Format("20060102-150405.000"))
		if !slices.Contains(aside, dir) {
			if err := os.Mkdir(dir, 0o700); err != nil {
				return aside, fault.Wrap(fault.Invalid, op, err)
			}
			aside = append(aside, dir)
		}
		if err := safefile.Rename(path, filepath.Join(dir, filepath.Base(path))); err != nil {
			return aside, fault.Wrap(fault.Invalid, op, err)
		}
	}
	return aside, nil
}

// isNodeData reports whether an entry of a data directory belongs to the present node.
func isNodeData(name string) bool {
	return name != "lost+found" && !strings.HasPrefix(name, asidePrefix)
}
