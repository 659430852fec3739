package archtest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"slices"
	"strings"
	"testing"
)

// realTime lists the functions that listen on a socket or start a process. A harness that calls
// testenv.InBubble does so unless it runs in a bubble.
var realTime = []string{
	"net.Listen", "net.ListenPacket", "net.ListenTCP", "net.ListenUDP", "net.ListenUnix", "net.ListenConfig",
	"tls.Listen", "httptest.NewServer", "httptest.NewTLSServer", "httptest.NewUnstartedServer",
	"exec.Command", "exec.CommandContext", "os.StartProcess", "testscript.Run",
	"swarmtest.Start", "node.StartEmbedded", "testenv.InBubble", "testenv.Ports", "starlingtest.NewCluster",
}

// anyLoopbackPort is the address that a test passes to code that listens on its behalf.
const anyLoopbackPort = `"127.0.0.1:0"`

// testFuncs holds the functions and methods of a package's test files by name. Without type information,
// methods of the same name count as one, which errs on the strict side.
type testFuncs map[string][]*ast.FuncDecl

func (fs testFuncs) add(f *ast.File) {
	for _, d := range f.Decls {
		if d, ok := d.(*ast.FuncDecl); ok && d.Body != nil {
			name := d.Name.Name
			if d.Recv != nil {
				name = "." + name
			}
			fs[name] = append(fs[name], d)
		}
	}
}

// nameOf returns "f" for f and "x.f" for x.f.
func nameOf(e ast.Node) string {
	switch e := e.(type) {
	case *ast.Ident:
		return e.Name
	case *ast.SelectorExpr:
		return nameOf(e.X) + "." + e.Sel.Name
	}
	return ""
}

// calls reports whether the function called name calls one of the targets directly.
func (fs testFuncs) calls(name string, targets ...string) (found bool) {
	for _, d := range fs[name] {
		ast.Inspect(d.Body, func(n ast.Node) bool {
			if call, ok := n.(*ast.CallExpr); ok && slices.Contains(targets, nameOf(call.Fun)) {
				found = true
			}
			return !found
		})
	}
	return found
}

// realTimeUse returns a chain of calls from the function called name to one of realTime, or "". It ignores
// what runs in a bubble and the functions that stop accepts.
func (fs testFuncs) realTimeUse(name string, stop func(name string) bool) (chain string) {
	bubbles := []string{"testenv.Bubble", "swarmtest.Bubble", "synctest.Test"}
	for _, d := range fs[name] {
		ast.Inspect(d.Body, func(n ast.Node) bool {
			if chain != "" {
				return false
			}
			if slices.Contains(realTime, nameOf(n)) {
				chain = nameOf(n)
			}
			if lit, ok := n.(*ast.BasicLit); ok && lit.Value == anyLoopbackPort {
				chain = lit.Value
			}
			call, ok := n.(*ast.CallExpr)
			if !ok {
				return true
			}
			callee := nameOf(call.Fun)
			inBubble := slices.Contains(bubbles, callee) || fs.calls(callee, bubbles...)
			if i := strings.LastIndex(callee, "."); i >= 0 {
				callee = callee[i:]
			}
			reached := []string{callee}
			if callee == ".Do" && len(call.Args) == 1 { // sync.Once
				reached = append(reached, nameOf(call.Args[0]))
			}
			for _, f := range reached {
				if fs[f] != nil && !stop(f) {
					if rest := fs.realTimeUse(f, stop); rest != "" {
						chain = f + " > " + rest
					}
				}
			}
			return !inBubble
		})
	}
	return chain
}

// violations returns the tests that use sockets or processes and are neither long nor allowed, each with its
// chain of calls, and the entries of allowed that nothing needs.
func (fs testFuncs) violations(allowed []string) (chains map[string]string, unused []string) {
	use := func(name string, allowed []string) string {
		seen := map[string]bool{}
		return fs.realTimeUse(name, func(callee string) bool {
			again := seen[callee]
			seen[callee] = true
			return again || slices.Contains(allowed, callee)
		})
	}
	chains = map[string]string{}
	for name := range fs {
		isTest := strings.HasPrefix(name, "Test") && name != "TestMain" || strings.HasPrefix(name, "Fuzz")
		if !isTest || slices.Contains(allowed, name) || fs.calls(name, "testenv.Long") {
			continue
		}
		if chain := use(name, allowed); chain != "" {
			chains[name] = chain
		}
	}
	for _, name := range allowed {
		if use(name, nil) == "" || fs.calls(name, "testenv.Long") {
			unused = append(unused, name)
		}
	}
	return chains, unused
}

func TestSocketsAndProcessesAreForLongTests(t *testing.T) {
	for _, p := range load(t) {
		fs := testFuncs{}
		eachFile(t, p, slices.Concat(p.TestGoFiles, p.XTestGoFiles),
			func(_ string, f *ast.File, _ *token.FileSet) { fs.add(f) })
		chains, unused := fs.violations(slices.Concat(realTimeInGate[p.rel()], skippedWithoutFlag[p.rel()]))
		for _, name := range slices.Sorted(maps.Keys(chains)) {
			t.Errorf("%s: %s listens on a socket or starts a process (%s), so it depends on the real clock: "+
				"run it in a bubble, call testenv.Long, or add it to realTimeInGate", p.rel(), name,
				chains[name])
		}
		for _, name := range unused {
			t.Errorf("%s: %s needs no exception: remove it from realTimeInGate", p.rel(), name)
		}
	}
}

func TestRealTimeRuleFollowsCalls(t *testing.T) {
	const source = `package p
func TestDirect(t *T)   { net.Listen("tcp", "") }
func TestIndirect(t *T) { t.Run("", func(t *T) { newCluster(t).start() }) }
func TestLong(t *T)     { testenv.Long(t); spawn() }
func TestFake(t *T)     { fake(t, func(t *T) { harness(t) }) }
func TestNotFake(t *T)  { harness(t) }
func TestListed(t *T)   { spawn() }
func TestShared(t *T)   { shared() }
func TestPure(t *T)     { recurse() }
func (c *C) start()     { spawn() }
func spawn()            { exec.Command("x") }
func shared()           { swarmtest.Start() }
func recurse()          { recurse() }
func harness(t *T)      { testenv.InBubble(t) }
func fake(t *T, f F)    { testenv.Bubble(t, f) }`
	f, err := parser.ParseFile(token.NewFileSet(), "p_test.go", source, 0)
	if err != nil {
		t.Fatal(err)
	}
	fs := testFuncs{}
	fs.add(f)
	got, unused := fs.violations([]string{"TestListed", "shared", "TestPure", "TestGone"})
	want := map[string]string{"TestDirect": "net.Listen", "TestIndirect": ".start > spawn > exec.Command",
		"TestNotFake": "harness > testenv.InBubble"}
	if !maps.Equal(got, want) {
		t.Errorf("violations: got %v, want %v", got, want)
	}
	if want := []string{"TestPure", "TestGone"}; !slices.Equal(unused, want) {
		t.Errorf("unused exceptions: got %v, want %v", unused, want)
	}
}
