package archtest

import (
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestArchitectureNamesTheFolders checks the tree and the paths in ARCHITECTURE.md.
func TestArchitectureNamesTheFolders(t *testing.T) {
	page, err := os.ReadFile(filepath.Join(root, "ARCHITECTURE.md"))
	if err != nil {
		t.Fatal(err)
	}
	named := pathsOfTree(strings.Split(string(page), "```")[1])
	for _, p := range load(t) {
		if parts := strings.Split(p.rel(), "/"); parts[0] == "internal" && !slices.Contains(named, path.Join(parts[:2]...)) {
			t.Errorf("the tree of folders lacks %s", p.rel())
		}
	}
	for _, m := range regexp.MustCompile("`([a-z]+/[a-z0-9_/.]+)`").FindAllStringSubmatch(string(page), -1) {
		named = append(named, m[1])
	}
	for _, name := range named {
		if _, err := os.Stat(filepath.Join(root, name)); err != nil {
			t.Errorf("the page names %s: %v", name, err)
		}
	}
}

// pathsOfTree parses lines of names that are indented by two spaces for each level and followed by a description.
func pathsOfTree(tree string) (paths []string) {
	var parents []string
	for line := range strings.Lines(strings.TrimSpace(tree)) {
		depth := (len(line) - len(strings.TrimLeft(line, " "))) / 2
		names, _, _ := strings.Cut(strings.TrimSpace(line), "  ")
		for name := range strings.SplitSeq(names, ", ") {
			parents = append(parents[:depth], strings.TrimSuffix(name, "*"))
			paths = append(paths, path.Join(parents...))
		}
	}
	return paths
}
