package archtest

import (
	"go/ast"
	"go/token"
	"regexp"
	"slices"
	"testing"
)

// namesErrors matches a doc comment that says which errors there are: "Errors: Invalid.", "errors are those
// of Seal", "fault.NotFound if ...".
var namesErrors = regexp.MustCompile(`\b[Ee]rrors\b|\bfault\.[A-Z]`)

func TestPureFunctionsNameTheirErrors(t *testing.T) {
	known := []string{"MarshalText", "UnmarshalText", "Unwrap"} // interfaces of the standard library say it
	for _, p := range load(t) {
		if !p.is(leaves...) && !under(p.rel(), pure...) {
			continue
		}
		eachFile(t, p, p.GoFiles, func(name string, f *ast.File, _ *token.FileSet) {
			for _, d := range f.Decls {
				fn, ok := d.(*ast.FuncDecl)
				if !ok || !fn.Name.IsExported() || !returnsError(fn) || slices.Contains(known, fn.Name.Name) {
					continue
				}
				if !namesErrors.MatchString(fn.Doc.Text()) {
					t.Errorf("%s/%s: the doc of %s names no error kind: callers decide by it what to do next",
						p.rel(), name, fn.Name.Name)
				}
			}
		})
	}
}

func returnsError(fn *ast.FuncDecl) bool {
	return fn.Type.Results != nil && slices.ContainsFunc(fn.Type.Results.List, func(r *ast.Field) bool {
		id, ok := r.Type.(*ast.Ident)
		return ok && id.Name == "error"
	})
}
