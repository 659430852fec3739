package compat

import (
	"fmt"
	"go/token"
	"go/types"
	"slices"
	"strings"
	"testing"
)

// documented lists the packages that the user docs show. No other has a stable API.
var documented = []string{"client", "client/bot", "client/call", "client/callio", "test/starlingtest"}

func TestCompatibleGoNames(t *testing.T) {
	var pkgs []*types.Package
	for _, p := range tree(t) {
		if slices.Contains(documented, relative(p.PkgPath)) {
			pkgs = append(pkgs, p.Types)
		}
	}
	Check(t, "go", goNames(pkgs))
}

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
	if iface, ok := t.Underlying().(*types.Interface); ok {
		s.Add(name, fmt.Sprint("methods=", iface.NumMethods())) // a further one would break the programs that implement it
	} else {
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
