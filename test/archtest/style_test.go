package archtest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"slices"
	"testing"
)

// hidesStatement reports whether the header of an if or a switch has a statement whose result the conditions do not
// use. A declaration is allowed, because the header limits its scope.
func hidesStatement(init ast.Stmt, conditions []ast.Expr) bool {
	var written []ast.Expr
	switch s := init.(type) {
	case nil:
		return false
	case *ast.AssignStmt:
		if s.Tok == token.DEFINE {
			return false
		}
		written = s.Lhs
	case *ast.IncDecStmt:
		written = []ast.Expr{s.X}
	}
	for _, condition := range conditions {
		for n := range ast.Preorder(condition) {
			e, ok := n.(ast.Expr)
			if ok && slices.ContainsFunc(written, func(w ast.Expr) bool { return sameText(w, e) }) {
				return false
			}
		}
	}
	return true
}

func sameText(a, b ast.Expr) bool { return types.ExprString(a) == types.ExprString(b) }

// compression returns what is wrong with a node that hides a write or a branch, or "".
func compression(n ast.Node) string {
	const ownLine = "the header has a statement that its condition does not use: give it a line of its own"
	switch n := n.(type) {
	case *ast.IfStmt:
		if hidesStatement(n.Init, []ast.Expr{n.Cond}) {
			return ownLine
		}
	case *ast.SwitchStmt:
		var conditions []ast.Expr
		if n.Tag != nil {
			conditions = append(conditions, n.Tag)
		}
		for _, c := range n.Body.List {
			conditions = append(conditions, c.(*ast.CaseClause).List...)
		}
		if hidesStatement(n.Init, conditions) {
			return ownLine
		}
	case *ast.RangeStmt:
		if _, field := n.Value.(*ast.SelectorExpr); field {
			return "the loop assigns to a field: do that in its body"
		}
	case *ast.IndexExpr:
		if literal, ok := n.X.(*ast.CompositeLit); ok {
			if m, ok := literal.Type.(*ast.MapType); ok && types.ExprString(m.Key) == "bool" {
				return "a map stands in for a branch: use if and else"
			}
		}
	}
	return ""
}

func TestStatementsAreNotCompressed(t *testing.T) {
	for _, p := range load(t) {
		all := slices.Concat(p.GoFiles, p.IgnoredGoFiles, p.TestGoFiles, p.XTestGoFiles)
		eachFile(t, p, all, func(_ string, f *ast.File, fset *token.FileSet) {
			if ast.IsGenerated(f) {
				return
			}
			for n := range ast.Preorder(f) {
				if problem := compression(n); problem != "" {
					t.Errorf("%s: %s", fset.Position(n.Pos()), problem)
				}
			}
		})
	}
}

func TestCompressedFormsAreRecognized(t *testing.T) {
	for source, want := range map[string]bool{
		`if m[k] = r; older != nil {}`:           true,
		`if f(); ok {}`:                          true,
		`switch stop(); { case err != nil: }`:    true,
		`for _, s.last = range all {}`:           true,
		`_ = map[bool]int{true: 1}[x]`:           true,
		`if n, err = f(); err != nil {}`:         false,
		`if v := f(); ok { use(v) }`:             false,
		`if s.n++; s.n > 3 {}`:                   false,
		`switch err = f(); { case err != nil: }`: false,
	} {
		f, err := parser.ParseExpr("func() {" + source + "}")
		if err != nil {
			t.Fatal(err)
		}
		got := false
		for n := range ast.Preorder(f) {
			got = got || compression(n) != ""
		}
		if got != want {
			t.Errorf("%s: got compressed %t, want %t", source, got, want)
		}
	}
}
