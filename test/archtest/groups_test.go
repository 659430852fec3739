package archtest

import (
	"go/ast"
	"go/token"
	"slices"
	"strings"
	"testing"
)

const groupchat = rooms + "/groupchat"

// belowGroups returns the client's packages on which closed groups stand, and the named ones of their own.
func belowGroups(own ...string) []string {
	may := []string{"core", "jobs", "store", "people", "conv", "content", "onetime", "inbox", "outbox", "membership", "succession"}
	for _, name := range own {
		may = append(may, "groupchat/"+name)
	}
	return may
}

func TestClientReachesGroupsThroughGroupchat(t *testing.T) {
	for _, p := range load(t) {
		for _, imp := range p.Imports {
			if strings.HasPrefix(imp, module+"/"+groupchat+"/") && !under(p.rel(), groupchat) {
				t.Errorf("%s imports %s: add the function to groupchat's api.go", p.rel(), imp)
			}
		}
	}
}

func TestGroupPackagesExportOnlyFunctionsThatOthersCall(t *testing.T) {
	byInterface := []string{"Public", "Sign", "UnmarshalText"}
	callers := map[string][]string{}  // the packages that select a name
	declared := map[string][]string{} // the exported functions of a package
	for _, p := range load(t) {
		if !under(p.rel(), groupchat) {
			continue
		}
		eachFile(t, p, p.GoFiles, func(_ string, f *ast.File, _ *token.FileSet) {
			for n := range ast.Preorder(f) {
				switch n := n.(type) {
				case *ast.SelectorExpr:
					callers[n.Sel.Name] = append(callers[n.Sel.Name], p.rel())
				case *ast.FuncDecl:
					if n.Name.IsExported() && !p.is(groupchat) && !slices.Contains(byInterface, n.Name.Name) {
						declared[p.rel()] = append(declared[p.rel()], n.Name.Name)
					}
				}
			}
		})
	}
	for path, names := range declared {
		for _, name := range names {
			if !slices.ContainsFunc(callers[name], func(caller string) bool { return caller != path }) {
				t.Errorf("%s exports %s, which no other package calls", path, name)
			}
		}
	}
}
