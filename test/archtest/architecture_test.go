package archtest

import (
	"go/ast"
	"go/token"
	"go/types"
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

// TestDocsNameDeclarationsThatExist checks names such as `inbox.Inbox.applyMail` in the pages that lead a reader into the code.
func TestDocsNameDeclarationsThatExist(t *testing.T) {
	declared := map[string]bool{}
	for _, p := range load(t) {
		eachFile(t, p, p.GoFiles, func(_ string, f *ast.File, _ *token.FileSet) {
			for _, name := range declarations(f) {
				declared[f.Name.Name+"."+name] = true
			}
		})
	}
	qualified := regexp.MustCompile("`([a-z]+\\.\\w+(?:\\.\\w+)?)`")
	for _, name := range []string{"ARCHITECTURE.md", "docs/internals/vocabulary.md"} {
		page, err := os.ReadFile(filepath.Join(root, name))
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range qualified.FindAllStringSubmatch(string(page), -1) {
			if !declared[m[1]] && path.Ext(m[1]) != ".go" {
				t.Errorf("%s names %s, which no package declares", name, m[1])
			}
		}
	}
}

// declarations returns the names that a file declares, with methods and fields as Type.Name.
func declarations(f *ast.File) (names []string) {
	for n := range ast.Preorder(f) {
		switch n := n.(type) {
		case *ast.FuncDecl:
			receiver := ""
			if n.Recv != nil {
				receiver = strings.TrimPrefix(types.ExprString(n.Recv.List[0].Type), "*") + "."
			}
			names = append(names, receiver+n.Name.Name)
		case *ast.ValueSpec:
			for _, id := range n.Names {
				names = append(names, id.Name)
			}
		case *ast.TypeSpec:
			names = append(names, n.Name.Name)
			if s, ok := n.Type.(*ast.StructType); ok {
				for _, field := range s.Fields.List {
					for _, id := range field.Names {
						names = append(names, n.Name.Name+"."+id.Name)
					}
				}
			}
		}
	}
	return names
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
