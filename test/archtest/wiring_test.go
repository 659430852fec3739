package archtest

import (
	"go/ast"
	"go/token"
	"path/filepath"
	"regexp"
	"testing"
)

// TestOnlyTheWiringSetsHandlers keeps client/wiring.go the one page that shows what the client does on an event.
func TestOnlyTheWiringSetsHandlers(t *testing.T) {
	setter := regexp.MustCompile(`^On[A-Z]`)
	for _, p := range load(t) {
		if !under(p.rel(), "client") {
			continue
		}
		eachFile(t, p, p.GoFiles, func(name string, f *ast.File, fset *token.FileSet) {
			if p.is("client") && filepath.Base(name) == "wiring.go" {
				return
			}
			for n := range ast.Preorder(f) {
				switch n := n.(type) {
				case *ast.FuncDecl:
					ofTransaction := p.is(rooms+"/store") && n.Name.Name == "OnCommit"
					if under(p.rel(), rooms) && setter.MatchString(n.Name.Name) && !ofTransaction {
						t.Errorf("%s: %s registers a handler: add a field to Hooks", fset.Position(n.Pos()), n.Name.Name)
					}
				case *ast.AssignStmt:
					if selectsHooks(n.Lhs) {
						t.Errorf("%s changes Hooks: do that in client/wiring.go", fset.Position(n.Pos()))
					}
				}
			}
		})
	}
}

func selectsHooks(all []ast.Expr) bool {
	for _, e := range all {
		for n := range ast.Preorder(e) {
			if s, ok := n.(*ast.SelectorExpr); ok && s.Sel.Name == "Hooks" {
				return true
			}
		}
	}
	return false
}
