package archtest

import (
	"go/ast"
	"go/token"
	"slices"
	"testing"
)

// Package testenv fixes the seed of rapid, but only in the test binaries that link it.
func TestRandomTestsAreSeeded(t *testing.T) {
	for _, p := range load(t) {
		imports := slices.Concat(p.TestImports, p.XTestImports)
		if slices.Contains(imports, "pgregory.net/rapid") && !p.is("internal/testkit/testenv") &&
			!slices.Contains(imports, module+"/internal/testkit/testenv") {
			t.Errorf("the tests of %s use rapid and do not import internal/testkit/testenv, so every run draws "+
				"other inputs: add a blank import", p.rel())
		}
		eachFile(t, p, slices.Concat(p.TestGoFiles, p.XTestGoFiles),
			func(_ string, f *ast.File, fset *token.FileSet) {
				ast.Inspect(f, func(n ast.Node) bool {
					if call, ok := n.(*ast.CallExpr); ok && slices.Contains(unseeded, nameOf(call.Fun)) {
						t.Errorf("%s: %s draws other values in every run: use testenv.Rand",
							fset.Position(n.Pos()), nameOf(call.Fun))
					}
					return true
				})
			})
	}
}

// unseeded lists the functions of math/rand/v2 that use its global generator.
var unseeded = []string{"rand.N", "rand.IntN", "rand.Int32", "rand.Int32N", "rand.Int64", "rand.Int64N",
	"rand.Uint32", "rand.Uint32N", "rand.Uint64", "rand.Uint64N", "rand.UintN", "rand.Float32",
	"rand.Float64",
	"rand.Perm", "rand.Shuffle"}
