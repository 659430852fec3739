package archtest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// placeholder is a word that whoever types a command is to replace.
var placeholder = regexp.MustCompile(`(^|[ /=])[A-Z][A-Z-]+([ /]|$)`)

// TestNextStepsAreWholeCommands looks at what both programs say to type: each can be typed as it stands.
func TestNextStepsAreWholeCommands(t *testing.T) {
	found := 0
	for _, p := range load(t) {
		if !strings.HasPrefix(p.rel(), "cmd/") {
			continue
		}
		for _, name := range p.GoFiles {
			set := token.NewFileSet()
			f, err := parser.ParseFile(set, filepath.Join(p.Dir, name), nil, 0)
			if err != nil {
				t.Fatal(err)
			}
			ast.Inspect(f, func(n ast.Node) bool {
				for _, e := range nextSteps(n) {
					found++
					ast.Inspect(e, func(n ast.Node) bool {
						lit, ok := n.(*ast.BasicLit)
						if !ok || lit.Kind != token.STRING {
							return true
						}
						text, _ := strconv.Unquote(lit.Value)
						if cmd, _, _ := strings.Cut(text, "#"); placeholder.MatchString(cmd) {
							t.Errorf("%s: %q is no whole command", set.Position(lit.Pos()), cmd)
						}
						return true
					})
				}
				return true
			})
		}
	}
	if found < 50 {
		t.Errorf("found %d next steps, want those of both programs", found)
	}
}

// nextSteps returns the expressions in n itself that say what to type.
func nextSteps(n ast.Node) []ast.Expr {
	switch n := n.(type) {
	case *ast.KeyValueExpr:
		if key, ok := n.Key.(*ast.Ident); ok && (key.Name == "Try" || key.Name == "Needs") {
			return []ast.Expr{n.Value}
		}
	case *ast.AssignStmt:
		if to, ok := n.Lhs[0].(*ast.SelectorExpr); ok && (to.Sel.Name == "Try" || to.Sel.Name == "Needs") {
			return n.Rhs
		}
	case *ast.CallExpr:
		f, ok := n.Fun.(*ast.SelectorExpr)
		switch {
		case !ok:
		case f.Sel.Name == "Next":
			return n.Args
		case (f.Sel.Name == "Fail" || f.Sel.Name == "NetworkError") && len(n.Args) > 2:
			return n.Args[2:]
		}
	}
	return nil
}
