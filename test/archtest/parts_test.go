package archtest

import (
	"go/ast"
	"go/token"
	"slices"
	"testing"
)

// part is a package below a directory, and which of the others there it may import.
type part struct {
	name string
	may  []string
	why  string
}

// layer is a directory and the packages below it, from the bottom up.
type layer struct {
	dir   string
	parts []part
}

func sourceImports(p pkg) []string { return p.Imports }

// pointDown wants every package in the layers' directories to be listed, and to import no other of them than its entry says.
func pointDown(t *testing.T, imports func(pkg) []string, layers ...layer) {
	t.Helper()
	var dirs, below []string
	rules := map[string]part{} // by import path
	for _, l := range layers {
		dirs = append(dirs, l.dir)
		for _, r := range l.parts {
			mustExist(l.dir + "/" + r.name)
			for _, name := range r.may {
				if !slices.Contains(below, name) {
					t.Errorf("%s may import %s, which does not lie below it in the list", r.name, name)
				}
			}
			below = append(below, r.name)
			rules[module+"/"+l.dir+"/"+r.name] = r
		}
	}
	for _, p := range load(t) {
		if !under(p.rel(), dirs...) {
			continue
		}
		rule, known := rules[p.ImportPath]
		if !known {
			t.Errorf("%s is in no rule: say in this test what it may import, and why", p.rel())
			continue
		}
		for _, imp := range imports(p) {
			if other, ours := rules[imp]; ours && imp != p.ImportPath && !slices.Contains(rule.may, other.name) {
				t.Errorf("%s imports %s: %s", p.rel(), other.name, rule.why)
			}
		}
	}
}

// TestFilesStaySmall keeps every file of the client and its command readable at one sitting.
func TestFilesStaySmall(t *testing.T) {
	const most = 400
	for _, p := range load(t) {
		if !under(p.rel(), "client", verbs, app) {
			continue
		}
		all := slices.Concat(p.GoFiles, p.TestGoFiles, p.XTestGoFiles)
		eachFile(t, p, all, func(_ string, f *ast.File, fset *token.FileSet) {
			if n := fset.File(f.Pos()).LineCount(); n > most {
				t.Errorf("%s has %d lines, want %d at most: split it by what it is about",
					fset.Position(f.Pos()).Filename, n, most)
			}
		})
	}
}
