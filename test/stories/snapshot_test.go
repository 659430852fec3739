package stories

import (
	"errors"
	"io/fs"
	"reflect"
	"testing"
	"testing/fstest"
)

// snapshot returns the files of a directory that another goroutine may be writing. A single pass could miss a renamed
// file or combine files from different moments, which no crash does, so it reads until two passes agree.
func snapshot(dir fs.FS) (fstest.MapFS, error) {
	var previous fstest.MapFS
	for range 10_000 {
		files, err := readTree(dir)
		if errors.Is(err, fs.ErrNotExist) {
			previous = nil
			continue
		}
		if err != nil {
			return nil, err
		}
		if reflect.DeepEqual(files, previous) {
			return files, nil
		}
		previous = files
	}
	return nil, errors.New("snapshot: the directory is missing or keeps changing")
}

func readTree(dir fs.FS) (fstest.MapFS, error) {
	files := fstest.MapFS{}
	err := fs.WalkDir(dir, ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		file := &fstest.MapFile{Mode: entry.Type()}
		if !entry.IsDir() {
			file.Data, err = fs.ReadFile(dir, path)
		}
		files[path] = file
		return err
	})
	return files, err
}

// A changingFS replaces its contents when the file named trigger is opened.
type changingFS struct {
	current, next fs.FS
	trigger       string
}

func (c *changingFS) Open(name string) (fs.File, error) {
	if name == c.trigger {
		c.current = c.next
	}
	return c.current.Open(name)
}

func TestSnapshotOfAChangingDirectoryIsConsistent(t *testing.T) {
	stale := &fstest.MapFile{Data: []byte("stale")}
	fresh := &fstest.MapFile{Data: []byte("fresh")}
	before := fstest.MapFS{"a": stale, "b": stale}
	for change, after := range map[string]fstest.MapFS{
		"rename":  {"a": stale, "c": stale},
		"rewrite": {"a": fresh, "b": fresh},
		"create":  {"a": stale, "b": fresh, "c": fresh},
	} {
		got, err := snapshot(&changingFS{current: before, next: after, trigger: "b"})
		must(t, change, err)
		delete(got, ".")
		if !reflect.DeepEqual(got, after) {
			t.Errorf("%s: the snapshot differs from the directory after the change", change)
		}
	}
}
