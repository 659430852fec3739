package locale

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	tree "text/template/parse"

	"github.com/nicksnyder/go-i18n/v2/i18n"
	"golang.org/x/text/language"
)

var update = flag.Bool("update", false, "add new messages to en.json, remove unused ones, and sort all files")

const (
	webui  = "../../../cmd/internal/app/webui/"
	webApp = "../../../cmd/internal/app/web/app/"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// A use is a place that shows a message.
type use struct {
	id, file string
	args     []string // the names of the placeholders that it fills
	anyArgs  bool     // they are not known
}

func uses(t *testing.T) []use {
	all := []use{{id: nameID}, {id: directionID}}
	for _, pattern := range []string{webui + "*.go", webui + "templates/*", webui + "static/*", webApp + "*"} {
		names, err := filepath.Glob(pattern)
		must(t, err)
		for _, name := range names {
			source, err := os.ReadFile(name)
			must(t, err)
			switch {
			case strings.HasSuffix(name, "_test.go"):
			case strings.HasSuffix(name, ".go"):
				all = append(all, usesInGo(t, name)...)
			case strings.Contains(name, "templates"):
				all = append(all, usesInTemplate(t, name, string(source))...)
			default:
				all = append(all, usesInScript(name, string(source))...)
			}
		}
	}
	return all
}

// literal returns the value of a string literal or of a sum of them, or else "".
func literal(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.BasicLit:
		text, _ := strconv.Unquote(e.Value)
		return text
	case *ast.BinaryExpr:
		return literal(e.X) + literal(e.Y)
	}
	return ""
}

func usesInGo(t *testing.T, name string) (all []use) {
	file, err := parser.ParseFile(token.NewFileSet(), name, nil, 0)
	must(t, err)
	for n := range ast.Preorder(file) {
		call, ok := n.(*ast.CallExpr)
		if !ok || len(call.Args) == 0 || literal(call.Args[0]) == "" {
			continue
		}
		function := call.Fun
		if method, ok := function.(*ast.SelectorExpr); ok {
			function = method.Sel
		}
		called := fmt.Sprint(function)
		if !slices.Contains([]string{"T", "H", "problem", "msg"}, called) {
			continue
		}
		u := use{id: literal(call.Args[0]), file: name, anyArgs: called == "msg" || call.Ellipsis.IsValid()}
		for i := 1; i < len(call.Args); i += 2 {
			u.args = append(u.args, literal(call.Args[i]))
		}
		all = append(all, u)
	}
	return all
}

func usesInTemplate(t *testing.T, name, source string) (all []use) {
	var visit func(tree.Node)
	visit = func(n tree.Node) {
		var children []tree.Node
		switch n := n.(type) {
		case *tree.ListNode:
			if n != nil {
				children = n.Nodes
			}
		case *tree.ActionNode:
			visit(n.Pipe)
		case *tree.TemplateNode:
			visit(n.Pipe)
		case *tree.IfNode:
			children = []tree.Node{n.Pipe, n.List, n.ElseList}
		case *tree.WithNode:
			children = []tree.Node{n.Pipe, n.List, n.ElseList}
		case *tree.RangeNode:
			children = []tree.Node{n.Pipe, n.List, n.ElseList}
		case *tree.PipeNode:
			for i := 0; n != nil && i < len(n.Cmds); i++ {
				visit(n.Cmds[i])
			}
		case *tree.CommandNode:
			children = n.Args
			if id, ok := n.Args[min(1, len(n.Args)-1)].(*tree.StringNode); ok && n.Args[0].String() == "T" {
				u := use{id: id.Text, file: name}
				for i := 2; i < len(n.Args); i += 2 {
					u.args = append(u.args, strings.Trim(n.Args[i].String(), `"`))
				}
				all = append(all, u)
			}
		}
		for _, child := range children {
			visit(child)
		}
	}
	parsed, defined := tree.New(name), map[string]*tree.Tree{}
	parsed.Mode = tree.SkipFuncCheck
	_, err := parsed.Parse(source, "", "", defined)
	must(t, err)
	for _, template := range defined {
		visit(template.Root)
	}
	return all
}

// usesInScript takes a placeholder as filled if its name is a key in the object that follows the ID.
func usesInScript(name, source string) (all []use) {
	calls := scriptCall.FindAllStringIndex(source, -1)
	for i, id := range usedIn(name, source) {
		u := use{id: id, file: name}
		for _, placeholder := range placeholders(id) {
			key := regexp.MustCompile(`^,\s*\{(?:[^;]*?,\s*)?` + placeholder + `[:,}]`)
			if i < len(calls) && key.MatchString(source[calls[i][1]:]) {
				u.args = append(u.args, placeholder)
			}
		}
		all = append(all, u)
	}
	return all
}

func placeholders(pattern string) (names []string) {
	for _, p := range parse(pattern) {
		if p.placeholder != "" {
			names = append(names, p.placeholder)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

var pluralForms = []string{"zero", "one", "two", "few", "many", "other"}

// encode returns a file with one line for each message, so that changes merge well.
func encode(c catalog) []byte {
	quote := func(text any) string {
		var b strings.Builder
		encoder := json.NewEncoder(&b)
		encoder.SetEscapeHTML(false)
		_ = encoder.Encode(text) // it was read as JSON
		return strings.TrimSpace(b.String())
	}
	var lines []string
	for _, id := range slices.Sorted(maps.Keys(c)) {
		value := quote(c[id])
		if forms, ok := c[id].(map[string]any); ok {
			var parts []string
			for _, form := range pluralForms {
				if forms[form] != nil {
					parts = append(parts, quote(form)+": "+quote(forms[form]))
				}
			}
			value = "{" + strings.Join(parts, ", ") + "}"
		}
		lines = append(lines, "  "+quote(id)+": "+value)
	}
	return []byte("{\n" + strings.Join(lines, ",\n") + "\n}\n")
}

func TestCatalogsHaveExactlyTheMessagesInUse(t *testing.T) {
	used := map[string]string{}
	for _, u := range uses(t) {
		used[u.id] = u.file
		slices.Sort(u.args)
		if want := placeholders(u.id); !u.anyArgs && !slices.Equal(u.args, want) {
			t.Errorf("%s: %q gets the values %q, want %q", u.file, u.id, u.args, want)
		}
	}
	here := os.DirFS(".")
	for _, tag := range tagsIn(here) {
		c, err := readCatalog(here, tag)
		must(t, err)
		for _, id := range slices.Sorted(maps.Keys(used)) {
			if c[id] == nil && *update && tag == English {
				c[id], _, _ = strings.Cut(id, "#")
			} else if c[id] == nil {
				t.Errorf("%s lacks %q", fileOf(tag), id)
			}
		}
		for id := range c {
			if _, ok := used[id]; !ok && *update {
				delete(c, id)
			} else if !ok {
				t.Errorf("%s has %q, which nothing uses", fileOf(tag), id)
			}
		}
		if *update {
			must(t, os.WriteFile(fileOf(tag), encode(c), 0o644))
		} else if written, _ := os.ReadFile(fileOf(tag)); !bytes.Equal(written, encode(c)) {
			t.Errorf("%s is not sorted: run go test ./internal/text/locale -update", fileOf(tag))
		}
	}
}

// formsOf returns the plural forms that whole numbers take in a language, each with those of them up to 200.
func formsOf(t *testing.T, tag string) map[string][]int {
	bundle := i18n.NewBundle(language.Make(tag))
	must(t, bundle.AddMessages(language.Make(tag),
		&i18n.Message{ID: "form", Zero: "zero", One: "one", Two: "two", Few: "few", Many: "many", Other: "other"}))
	forms := map[string][]int{"other": nil} // the fallback, also where only fractions take it
	for n := range 201 {
		form := i18n.NewLocalizer(bundle).MustLocalize(&i18n.LocalizeConfig{MessageID: "form", PluralCount: n})
		forms[form] = append(forms[form], n)
	}
	return forms
}

var wellFormed = regexp.MustCompile(`^(?:[^<>{}]|\{[a-z]+\}|<b>(?:[^<>{}]|\{[a-z]+\})+</b>)+$`)

// faultOf returns what is wrong with one form of a message, or "". A form for a single number can spell it out.
func faultOf(id, text string, single bool) string {
	got, want := placeholders(text), placeholders(id)
	if single {
		isCount := func(name string) bool { return name == "count" }
		got, want = slices.DeleteFunc(got, isCount), slices.DeleteFunc(want, isCount)
	}
	switch {
	case !slices.Equal(got, want):
		return fmt.Sprintf("has the placeholders %q, want %q", got, want)
	case !wellFormed.MatchString(text):
		return "is empty, or has markup other than <b> and placeholders"
	case strings.ContainsAny(text, "\u202a\u202b\u202c\u202d\u202e\u2066\u2067\u2068\u2069"):
		return "has a control that changes the direction of other text"
	}
	return ""
}

func TestTranslationsKeepPlaceholdersAndHaveAllPluralForms(t *testing.T) {
	here := os.DirFS(".")
	english, err := readCatalog(here, English)
	must(t, err)
	for _, tag := range tagsIn(here) {
		c, err := readCatalog(here, tag)
		must(t, err)
		needed := formsOf(t, tag)
		for id, message := range c {
			forms, inflected := message.(map[string]any)
			_, mustInflect := english[id].(map[string]any)
			if !inflected {
				forms = map[string]any{"other": message}
			}
			if inflected && !strings.Contains(id, "{count}") {
				t.Errorf("%s: %q has plural forms, but no {count}", tag, id)
			}
			for form := range needed {
				if forms[form] == nil && (inflected || mustInflect) {
					t.Errorf("%s: %q lacks the form %q", tag, id, form)
				}
			}
			for form, text := range forms {
				text, _ := text.(string)
				if fault := faultOf(id, text, inflected && len(needed[form]) == 1); fault != "" {
					t.Errorf("%s: %q %s", tag, text, fault)
				}
			}
		}
		if l := Find(tag); l != nil && l.Name() == "" || c[directionID] != "ltr" && c[directionID] != "rtl" {
			t.Errorf("%s does not state its name or its direction", tag)
		}
	}
}

func TestWrongTranslationsAreRecognized(t *testing.T) {
	for _, text := range []string{"Hallo", "Hallo {nome}", "<i>Hallo</i> {name}", "<b>Hallo {name}", "\u202eHallo {name}",
		"Hallo {name} {Name}"} {
		if faultOf("Hello {name}", text, false) == "" {
			t.Errorf("%q passes", text)
		}
	}
}

// The app has one word for the machines, and one for the person who runs them.
func TestMessagesSayServerAndHost(t *testing.T) {
	english, err := readCatalog(os.DirFS("."), English)
	must(t, err)
	jargon := regexp.MustCompile(`(?i)\b(cluster|node|operator)s?\b[^/]`)
	for id := range english {
		if word := jargon.FindString(id + " "); word != "" {
			t.Errorf("%q has %q, want server or host", id, word)
		}
	}
}
