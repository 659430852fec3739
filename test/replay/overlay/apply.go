package overlay

import (
	"fmt"
	"io/fs"
	"strings"
)

// A patch replaces a text that occurs exactly count times in a file below GOROOT/src.
type patch struct {
	file     string
	old, new string
	count    int
}

func replace(file, old, new string) patch {
	return patch{file: file, old: old, new: new, count: 1}
}

// before inserts code on lines of its own before the anchor.
func before(file, anchor, code string) patch {
	return replace(file, anchor, code+"\n"+anchor)
}

// after inserts code on lines of its own after the anchor.
func after(file, anchor, code string) patch {
	return replace(file, anchor, anchor+"\n"+code+"\n")
}

// applyPatches returns the patched files by name.
func applyPatches(sources fs.FS, patches []patch) (map[string]string, error) {
	files := map[string]string{}
	for _, p := range patches {
		text, ok := files[p.file]
		if !ok {
			original, err := fs.ReadFile(sources, p.file)
			if err != nil {
				return nil, fmt.Errorf("%w: %w", ErrUnknownGo, err)
			}
			text = string(original)
		}
		if count := strings.Count(text, p.old); count != p.count {
			return nil, fmt.Errorf("%w: %s: got %d matches of %q, want %d", ErrUnknownGo, p.file, count, p.old, p.count)
		}
		files[p.file] = strings.ReplaceAll(text, p.old, p.new)
	}
	return files, nil
}
