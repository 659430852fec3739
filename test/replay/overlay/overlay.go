package overlay

import (
	"embed"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// added has the layout of GOROOT/src. The underscore keeps the go command from compiling its files as part of this module.
//
//go:embed _added
var added embed.FS

// Write writes the overlay for a toolchain into dir, and returns the argument for the go command's -overlay flag.
// The error is ErrUnknownGo for another version or platform, and if a patch does not match exactly as often as expected.
func Write(dir string, toolchain Toolchain) (string, error) {
	if err := toolchain.validate(); err != nil {
		return "", err
	}
	dir, err := filepath.Abs(dir)
	if err != nil {
		return "", err
	}
	sources := filepath.Join(toolchain.GOROOT, "src")
	files, err := applyPatches(os.DirFS(sources), allPatches())
	if err != nil {
		return "", err
	}
	if err := addFiles(files); err != nil {
		return "", err
	}
	replacements := map[string]string{}
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := writeFile(path, []byte(text)); err != nil {
			return "", err
		}
		replacements[filepath.Join(sources, name)] = path
	}
	index, err := json.MarshalIndent(map[string]any{"Replace": replacements}, "", "\t")
	if err != nil {
		return "", fmt.Errorf("encode overlay: %w", err)
	}
	path := filepath.Join(dir, "overlay.json")
	return path, writeFile(path, index)
}

// addFiles adds the embedded files to files, by their path below GOROOT/src.
func addFiles(files map[string]string) error {
	tree, err := fs.Sub(added, "_added")
	if err != nil {
		return err
	}
	return fs.WalkDir(tree, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		text, err := fs.ReadFile(tree, name)
		files[name] = string(text)
		return err
	})
}

func writeFile(path string, content []byte) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return os.WriteFile(path, content, 0o644)
}
