package compat

import (
	"archive/zip"
	"bytes"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/go/gcexportdata"
	"golang.org/x/tools/go/packages"
)

// baseline holds the export data of the newest release, one file for each importable package.
const baseline = "newest-api.zip"

// importable returns the packages that programs in other modules can import. Of those below test/, only
// starlingtest is a product.
func importable(pkgs []*packages.Package) (out []*types.Package) {
	for _, p := range pkgs {
		path := strings.Split(relative(p.PkgPath), "/")
		product := path[0] != "test" || p.Name == "starlingtest"
		if p.Name != "main" && product && !slices.Contains(path, "internal") {
			out = append(out, p.Types)
		}
	}
	return out
}

// incompatible returns the changes from old to now that can break a program, as apidiff describes them.
func incompatible(old, now []*types.Package) (out []string) {
	report := apidiff.ModuleChanges(&apidiff.Module{Path: module, Packages: old},
		&apidiff.Module{Path: module, Packages: now})
	for _, c := range report.Changes {
		if !c.Compatible {
			out = append(out, c.Message)
		}
	}
	return out
}

func TestCompatibleGoAPI(t *testing.T) {
	now := importable(tree(t))
	for _, change := range incompatible(readBaseline(t), now) {
		t.Errorf("incompatible with the newest release: %s", change)
	}
	if recording() == "" || t.Failed() {
		return
	}
	var b bytes.Buffer
	z := zip.NewWriter(&b)
	for _, p := range now {
		w, err := z.Create(p.Path())
		if err == nil {
			err = gcexportdata.Write(w, nil, p) // without positions: they name paths of this machine
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := z.Close(); err != nil {
		t.Fatal(err)
	}
	write(t, baseline, b.Bytes())
}

func readBaseline(t *testing.T) (pkgs []*types.Package) {
	t.Helper()
	z, err := zip.OpenReader(filepath.Join(dir, baseline))
	if err != nil {
		t.Fatal(err)
	}
	defer z.Close()
	imports := map[string]*types.Package{}
	for _, f := range z.File {
		r, err := f.Open()
		if err != nil {
			t.Fatal(err)
		}
		p, err := gcexportdata.Read(r, token.NewFileSet(), imports, f.Name)
		if err != nil {
			t.Fatalf("read %s from %s: %v", f.Name, baseline, err)
		}
		pkgs = append(pkgs, p)
	}
	return pkgs
}

// TestCompatibleGoNames covers what apidiff does not: the names of older releases, and the fields and methods
// of internal types that are exported through aliases, such as client.AccountID.
func TestCompatibleGoNames(t *testing.T) { Check(t, "go", goNames(importable(tree(t)))) }

// goNames returns every exported name of pkgs with its type, including fields and methods.
func goNames(pkgs []*types.Package) Surface {
	s := Surface{}
	for _, p := range pkgs {
		for _, name := range p.Scope().Names() {
			if !token.IsExported(name) {
				continue
			}
			obj, name := p.Scope().Lookup(name), p.Name()+"."+name
			if _, ok := obj.(*types.TypeName); ok {
				addMembers(s, name, types.Unalias(obj.Type()))
			} else {
				s.Add(name, format(obj.Type()))
			}
		}
	}
	return s
}

func addMembers(s Surface, name string, t types.Type) {
	s.Add(name, "type")
	if st, ok := t.Underlying().(*types.Struct); ok {
		addFields(s, name, st)
	} else if !types.IsInterface(t) {
		s.Add(name, format(t.Underlying()))
	}
	if !types.IsInterface(t) {
		t = types.NewPointer(t)
	}
	for m := range types.NewMethodSet(t).Methods() {
		if m.Obj().Exported() {
			s.Add(name+"."+m.Obj().Name(), format(m.Type()))
		}
	}
}

func addFields(s Surface, name string, st *types.Struct) {
	for f := range st.Fields() {
		if f.Exported() {
			s.Add(name+"."+f.Name(), format(f.Type()))
		}
		if inner, ok := f.Type().Underlying().(*types.Struct); ok && f.Embedded() {
			addFields(s, name, inner)
		}
	}
}

// format prints t without the details that programs do not depend on: aliases, parameter names, and which of
// the module's packages declares a type.
func format(t types.Type) string {
	switch t := types.Unalias(t).(type) {
	case *types.Signature:
		text := "func(" + formatAll(t.Params())
		if t.Variadic() {
			text += "..."
		}
		return strings.TrimSpace(text + ") " + formatAll(t.Results()))
	case *types.Map:
		return "map[" + format(t.Key()) + "]" + format(t.Elem())
	case interface {
		types.Type
		Elem() types.Type
	}: // pointer, slice, array or channel
		return strings.TrimSuffix(t.String(), t.Elem().String()) + format(t.Elem())
	default:
		return types.TypeString(t, func(p *types.Package) string {
			if strings.HasPrefix(p.Path(), module) {
				return ""
			}
			return p.Name()
		})
	}
}

func formatAll(vars *types.Tuple) string {
	var all []string
	for v := range vars.Variables() {
		all = append(all, format(v.Type()))
	}
	return strings.Join(all, ", ")
}

// TestSupersededNamesAreDocumented keeps the list of exceptions and the upgrade notes in step.
func TestSupersededNamesAreDocumented(t *testing.T) {
	notes, err := os.ReadFile("../../docs/reference/go-0.1.md")
	if err != nil {
		t.Fatal(err)
	}
	superseded := read(t, "f878cd8/superseded.txt")
	for entry := range read(t, "f878cd8/go.txt") {
		_, name, _ := strings.Cut(entry, ".")
		if _, ok := superseded[entry]; ok && !regexp.MustCompile("`"+name+"[`(]").Match(notes) {
			t.Errorf("docs/reference/go-0.1.md gives no replacement for %s", entry)
		}
	}
}
