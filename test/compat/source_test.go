package compat

import (
	"errors"
	"fmt"
	"go/ast"
	"go/constant"
	"go/types"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"golang.org/x/tools/go/packages"

	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

const module = "github.com/starling-swarm/starling"

var loadTree = sync.OnceValues(func() ([]*packages.Package, error) {
	pkgs, err := packages.Load(&packages.Config{Dir: "../..", Mode: packages.LoadSyntax}, "./...")
	for _, p := range pkgs {
		for _, e := range p.Errors {
			err = errors.Join(err, e)
		}
	}
	return pkgs, err
})

// tree returns the packages of the working tree.
func tree(t *testing.T) []*packages.Package {
	t.Helper()
	testenv.Extended(t) // it type-checks the whole module
	pkgs, err := loadTree()
	if err != nil {
		t.Fatal(err)
	}
	return pkgs
}

func relative(path string) string { return strings.TrimPrefix(path, module+"/") }

// program returns the command whose interface a package implements: "sessionctl", "swarmd", "both" or "".
func program(p *packages.Package) string {
	switch path := relative(p.PkgPath); {
	case strings.HasPrefix(path, "cmd/sessionctl"), strings.HasPrefix(path, "cmd/internal/app"):
		return "sessionctl"
	case strings.HasPrefix(path, "cmd/swarmd"), path == "internal/node":
		return "swarmd"
	case path == "internal/cli", path == "internal/clictx":
		return "both"
	}
	return ""
}

// inspect calls visit for every syntax node in the packages that implement a command.
func inspect(pkgs []*packages.Package, visit func(*packages.Package, ast.Node)) {
	for _, p := range pkgs {
		if program(p) == "" {
			continue
		}
		for _, f := range p.Syntax {
			for n := range ast.Preorder(f) {
				visit(p, n)
			}
		}
	}
}

// stringConstant returns the value of n if it is a constant string expression.
func stringConstant(p *packages.Package, n ast.Node) (string, bool) {
	e, _ := n.(ast.Expr)
	if v := p.TypesInfo.Types[e].Value; v != nil && v.Kind() == constant.String {
		return constant.StringVal(v), true
	}
	return "", false
}

// literals returns the string constants of the commands that match a pattern, as its first group.
func literals(pkgs []*packages.Package, noun, pattern string) Surface {
	s, re := Surface{}, regexp.MustCompile(pattern)
	inspect(pkgs, func(p *packages.Package, n ast.Node) {
		if text, ok := stringConstant(p, n); ok {
			if m := re.FindStringSubmatch(text); m != nil {
				s.Add(noun + " " + m[1])
			}
		}
	})
	return s
}

func routes(pkgs []*packages.Package) Surface {
	return literals(pkgs, "route", `^((?:GET|HEAD|POST|PUT|PATCH|DELETE) /\S*)$`)
}

func TestCompatibleRoutes(t *testing.T) { Check(t, "routes", routes(tree(t))) }

var readsVariable = regexp.MustCompile(`(?i)(getenv|lookupenv)$`)

func TestCompatibleConfiguration(t *testing.T) {
	s := literals(tree(t), "env", `^((?:SESSIONCTL|SWARMD|STARLING)_[A-Z_]+)=?$`)
	inspect(tree(t), func(p *packages.Package, n ast.Node) {
		call, ok := n.(*ast.CallExpr)
		if ok && len(call.Args) == 1 && readsVariable.MatchString(types.ExprString(call.Fun)) {
			name, _ := stringConstant(p, call.Args[0])
			if _, ours := s["env "+name]; ours {
				s.Add("env "+name, "read-by-"+program(p))
			}
		}
	})
	for _, k := range node.Keys() {
		s.Add("config " + k.Name)
		s.Add("env " + k.Env)
	}
	Check(t, "configuration", s)
}

func TestCompatibleExitCodes(t *testing.T) {
	pkgs := tree(t)
	s := literals(pkgs, "code", `^([A-Z]{3}-\d{3})$`)
	i := slices.IndexFunc(pkgs, func(p *packages.Package) bool { return relative(p.PkgPath) == "internal/cli" })
	for _, name := range pkgs[i].Types.Scope().Names() {
		if c, ok := pkgs[i].Types.Scope().Lookup(name).(*types.Const); ok && strings.HasPrefix(name, "Exit") {
			s.Add("exit "+name, c.Val().String())
		}
	}
	for _, kind := range []fault.Kind{fault.Invalid, fault.Unauthenticated, fault.Denied, fault.NotFound,
		fault.Exists, fault.Stale, fault.WrongSwarm, fault.Limited, fault.Unavailable, fault.Corrupt,
		fault.Internal} {
		e := cli.Describe(kind)
		s.Add("error "+kind.Error(), e.Code, fmt.Sprint("exit=", e.Exit))
	}
	Check(t, "exits", s)
}
