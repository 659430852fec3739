package mailstore

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/cluster/internal/disk"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/safefile"
)

// asideDir holds the files that a repair has taken out of use. It exists from the first repair on.
const asideDir = "aside"

// The states of a file that fails. Only the last is proof that data is gone.
const (
	missingFile    = "missing"
	truncatedFile  = "truncated"
	unreadableFile = "unreadable"
	damagedFile    = "damaged"
)

// incomplete returns the segments of a table whose files are missing or too short. It reads none.
func (s *segments) incomplete(table segmentTable) (ids []uint32) {
	for id, segment := range table {
		if fileSize(s.path(id)) < uint64(segment.size) {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// byState groups failing segments by the state of their files.
func (s *segments) byState(ids []uint32) map[string][]uint32 {
	listed, out := s.listed(), make(map[string][]uint32)
	for _, id := range ids {
		state := damagedFile
		switch err := s.extendParity(id, new(parity), listed[id].size); { // which reads all of it
		case errors.Is(err, fs.ErrNotExist):
			state = missingFile
		case errors.Is(err, io.EOF):
			state = truncatedFile
		case err != nil:
			state = unreadableFile
		}
		out[state] = append(out[state], id)
	}
	return out
}

// describe returns a Corrupt error that names failing segments.
func (s *segments) describe(ids []uint32) error {
	var parts []string
	groups := s.byState(ids)
	for _, state := range []string{missingFile, truncatedFile, unreadableFile, damagedFile} {
		if len(groups[state]) > 0 {
			parts = append(parts, state+": "+nameSegments(groups[state]))
		}
	}
	err := fault.New(fault.Corrupt, "read "+s.dir, "%s", strings.Join(parts, "; "))
	if ids := groups[unreadableFile]; len(ids) > 0 { // the supervisor watches that file
		err.Cause = s.extendParity(ids[0], new(parity), s.listed()[ids[0]].size)
	}
	return err
}

// nameSegments lists the files of the first segments, and counts the others.
func nameSegments(ids []uint32) string {
	const named = 4
	var names []string
	for _, id := range ids[:min(len(ids), named)] {
		names = append(names, fmt.Sprintf(segmentFormat, id))
	}
	if len(ids) > named {
		names = append(names, fmt.Sprintf("and %d more up to "+segmentFormat, len(ids)-named, ids[len(ids)-1]))
	}
	return strings.Join(names, ", ")
}

// asidePath returns a free name in asideDir of the store in dir for one of its files.
func asidePath(dir, file string) string {
	_ = os.Mkdir(filepath.Join(dir, asideDir), 0o700) // the caller's use of the name reports a failure
	first := filepath.Join(dir, asideDir, filepath.Base(file))
	path := first
	for i := 2; exists(path); i++ {
		path = fmt.Sprintf("%s.%d", first, i)
	}
	return path
}

// setAside moves a file of the store in dir to asideDir, if it exists.
func setAside(dir, file string) error {
	if err := safefile.Rename(file, asidePath(dir, file)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// EmptyAside deletes the files that repairs have set aside.
func (s *Store) EmptyAside() (err error) {
	dir := filepath.Join(s.dir, asideDir)
	files, _ := os.ReadDir(dir) // most stores have none
	for _, f := range files {
		err = errors.Join(err, os.RemoveAll(filepath.Join(dir, f.Name())))
	}
	return err
}

// replace sets a segment's file aside, and puts a whole one in its place with all that can be read of it. Nothing may
// append to it.
func (s *segments) replace(id uint32) error {
	if err := os.MkdirAll(s.dir, 0o700); err != nil {
		return err
	}
	return safefile.ReplaceWith(s.path(id), 0o600, func(f *os.File) error {
		if _, err := f.Write(disk.ReadAround(s.path(id))); err != nil {
			return err
		}
		if err := errors.Join(f.Truncate(int64(s.listed()[id].size)), f.Sync()); err != nil {
			return err
		}
		return setAside(filepath.Dir(s.dir), s.path(id))
	})
}

// pad gives a healed segment its size again, if its last records were deleted ones. Nothing appends to a short file.
func (s *segments) pad(id, size uint32) {
	if fileSize(s.path(id)) < uint64(size) {
		_ = os.Truncate(s.path(id), int64(size)) // on failure, the next Open finds it short again
	}
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}
