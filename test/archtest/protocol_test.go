package archtest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"regexp"
	"slices"
	"testing"
)

var (
	// namesProtocol matches the type directory.Protocol and the expressions that have it.
	namesProtocol = regexp.MustCompile(`[pP]rotocol(\(\))?$`)
	// takesProtocol matches the functions whose last argument is a protocol, and the conversion.
	takesProtocol = regexp.MustCompile(`\b([rR]equire|allHave|Announce|Protocol)$`)
)

func isNumber(e ast.Expr) bool {
	literal, ok := ast.Unparen(e).(*ast.BasicLit)
	return ok && literal.Kind == token.INT
}

// numbersProtocol reports whether n compares, passes or declares a protocol as a bare number.
func numbersProtocol(n ast.Node) bool {
	isProtocol := func(e ast.Expr) bool { return e != nil && namesProtocol.MatchString(types.ExprString(e)) }
	switch n := n.(type) {
	case *ast.BinaryExpr:
		compares := n.Op.Precedence() == token.EQL.Precedence()
		return compares && (isNumber(n.Y) && isProtocol(n.X) || isNumber(n.X) && isProtocol(n.Y))
	case *ast.CallExpr:
		return len(n.Args) > 0 && isNumber(n.Args[len(n.Args)-1]) && takesProtocol.MatchString(types.ExprString(n.Fun))
	case *ast.ValueSpec:
		return slices.ContainsFunc(n.Values, isNumber) && isProtocol(n.Type)
	}
	return false
}

func TestProtocolsAreNamedByFeature(t *testing.T) {
	const list = "internal/directory/protocol.go"
	for _, p := range load(t) {
		eachFile(t, p, slices.Concat(p.GoFiles, p.IgnoredGoFiles), func(name string, f *ast.File, fset *token.FileSet) {
			for n := range ast.Preorder(f) {
				if numbersProtocol(n) && p.rel()+"/"+name != list {
					t.Errorf("%s: a protocol is a bare number: use a feature of %s", fset.Position(n.Pos()), list)
				}
			}
		})
	}
}

func TestBareProtocolsAreRecognized(t *testing.T) {
	for source, want := range map[string]bool{
		`_ = d.Protocol() < 3`:             true,
		`_ = 4 <= protocol`:                true,
		`d.Require("calls", 3)`:            true,
		`s.allHave(4)`:                     true,
		`_ = directory.Protocol(3)`:        true,
		`const own directory.Protocol = 5`: true,
		`_ = d.Protocol() < KeepProtocol`:  false,
		`_ = protocol >> 24`:               false,
	} {
		f, err := parser.ParseExpr("func() {" + source + "}")
		if err != nil {
			t.Fatal(err)
		}
		if got := slices.ContainsFunc(slices.Collect(ast.Preorder(f)), numbersProtocol); got != want {
			t.Errorf("%s: got bare %t, want %t", source, got, want)
		}
	}
}
