package compat

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"golang.org/x/tools/go/packages"
)

// compile type-checks one file without imports as the module's package at path.
func compile(t *testing.T, path, source string) []*packages.Package {
	t.Helper()
	fset := token.NewFileSet()
	f, err := parser.ParseFile(fset, "p.go", source, 0)
	if err != nil {
		t.Fatal(err)
	}
	p := &packages.Package{PkgPath: module + "/" + path, Name: f.Name.Name, Syntax: []*ast.File{f},
		TypesInfo: &types.Info{Types: map[ast.Expr]types.TypeAndValue{}, Defs: map[*ast.Ident]types.Object{},
			Uses: map[*ast.Ident]types.Object{}}}
	if p.Types, err = new(types.Config).Check(p.PkgPath, fset, p.Syntax, p.TypesInfo); err != nil {
		t.Fatal(err)
	}
	return []*packages.Package{p}
}

func TestOnlyAdditionsToTheSourcePass(t *testing.T) {
	const source = `package p
type Handler interface{ Handle() }
type Client struct{ Name string }
func (Client) Send(text string) {}
type item struct {
	ID int 'json:"id"'
}
type list struct {
	Items []item 'json:"items"'
}
func answer(kind string, doc any) {}
func handle(pattern string) {}
func run() {
	answer("item.list", list{})
	answer("count", map[string]any{"n": 1})
	handle("GET /status")
}`
	// Each check returns what it finds lost between two versions of the package.
	lost := func(read func([]*packages.Package) Surface) func(old, now []*packages.Package) string {
		return func(old, now []*packages.Package) string { return read(old).Without(read(now)).String() }
	}
	checks := map[string]func(old, now []*packages.Package) string{
		"names":  lost(func(p []*packages.Package) Surface { return goNames([]*types.Package{p[0].Types}) }),
		"json":   lost(documents),
		"routes": lost(routes),
	}
	for _, c := range []struct{ name, from, to, failing string }{
		{"new field", "Name string", "Name, Nick string", ""},
		{"renamed parameter", "text string", "body string", ""},
		{"new JSON field", "ID int", "Extra bool\nID int", ""},
		{"renamed Go type of a document", "item ", "entry ", ""},
		{"removed method", "Send", "send", "names"},
		{"changed signature", "text string", "text []byte", "names"},
		{"new interface method", "Handle()", "Handle(); Close()", "names"},
		{"renamed kind", `"item.list"`, `"items"`, "json"},
		{"renamed nested field", `"id"`, `"key"`, "json"},
		{"field that may be omitted", `"id"`, `"id,omitempty"`, "json"},
		{"changed field type", "ID int", "ID string", "json"},
		{"renamed map key", `"n"`, `"m"`, "json"},
		{"changed route", "GET /status", "POST /status", "routes"},
	} {
		before := strings.ReplaceAll(source, "'", "`")
		after := strings.ReplaceAll(before, c.from, c.to)
		old, now := compile(t, "cmd/swarmd/p", before), compile(t, "cmd/swarmd/p", after)
		for name, check := range checks {
			if got, want := check(old, now), strings.Contains(c.failing, name); (got != "") != want {
				t.Errorf("%s: check %s reports %q, want a failure: %v", c.name, name, got, want)
			}
		}
	}
}

func TestOnlyAdditionsToCommandsPass(t *testing.T) {
	build := func(change func(*cobra.Command)) Surface {
		root := &cobra.Command{Use: "tool"}
		c := &cobra.Command{Use: "list", Aliases: []string{"ls"}, Args: cobra.MaximumNArgs(1),
			Run: func(*cobra.Command, []string) {}}
		c.Flags().IntP("limit", "n", 0, "")
		change(c)
		root.AddCommand(c)
		return Commands(root)
	}
	released := build(func(*cobra.Command) {})
	for name, c := range map[string]struct {
		change func(*cobra.Command)
		passes bool
	}{
		"new flag":          {func(c *cobra.Command) { c.Flags().Bool("all", false, "") }, true},
		"hidden":            {func(c *cobra.Command) { c.Hidden = true }, true},
		"renamed, aliased":  {func(c *cobra.Command) { c.Use, c.Aliases = "show", []string{"list", "ls"} }, true},
		"renamed":           {func(c *cobra.Command) { c.Use = "show" }, false},
		"removed alias":     {func(c *cobra.Command) { c.Aliases = nil }, false},
		"required argument": {func(c *cobra.Command) { c.Args = cobra.ExactArgs(1) }, false},
		"removed flag":      {(*cobra.Command).ResetFlags, false},
		"removed shorthand": {func(c *cobra.Command) { c.ResetFlags(); c.Flags().Int("limit", 0, "") }, false},
		"changed type":      {func(c *cobra.Command) { c.ResetFlags(); c.Flags().BoolP("limit", "n", false, "") }, false},
	} {
		if lost := released.Without(build(c.change)); (len(lost) == 0) != c.passes {
			t.Errorf("%s: got lost entries %q, want it to pass: %v", name, lost, c.passes)
		}
	}
}
