package archtest

import (
	"go/ast"
	"go/token"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const (
	verbs  = "cmd/sessionctl"
	parts  = verbs + "/internal"
	app    = "cmd/internal/app"
	shapes = app + "/sessionapi"
)

// appParts lists the packages of the app from the bottom up.
var appParts = []part{
	{"sessionapi", nil, "commands, daemon and schema share the JSON shapes"},
	{"render", nil, "how text looks depends on nothing but the text"},
	{"picture", nil, "a terminal messenger draws with it, whatever the picture is of"},
	{"webpage", nil, "a page is read in the same way for whoever links to it"},
	{"refs", []string{"render"}, "names are found without knowing how a profile was opened or who asks"},
	{"view", []string{"sessionapi", "render", "refs"},
		"a terminal messenger draws with it, so it neither asks nor connects"},
	{"export", []string{"sessionapi", "render", "refs"}, "files are made of messages, whoever asks for them"},
	{"process", []string{"render", "picture"}, "files and programs are the same for every command"},
	{"session", []string{"sessionapi", "refs"}, "a daemon opens profiles with it, so it neither prints nor asks"},
	{"service", []string{"sessionapi", "render", "picture", "webpage", "refs", "view", "export", "process", "session"},
		"every interface uses it, so it neither prints nor prompts"},
	{"desktop", nil, "launchers and notifications know no page or profile"},
	{"webui", []string{"sessionapi", "render", "picture", "webpage", "refs", "view", "process", "service", "session"},
		"it opens the profile when the user unlocks it, and then calls the service"},
}

// sessionctlParts lists the packages below cmd/sessionctl from the bottom up. They lie above those of the app.
var sessionctlParts = []part{
	{"testuser", nil, "a client in this process has nobody to talk to"},
	{"terminal", []string{"sessionapi", "render", "process"},
		"prompts and progress serve any command, whatever it is about"},
	{"chat", []string{"sessionapi", "render", "refs", "view", "service", "session"},
		"it calls the service; only its benchmark opens a profile"},
	{"daemon", []string{"sessionapi", "picture", "process", "service"},
		"transports know no particular command or profile"},
	{"bench", []string{"sessionapi", "testuser"}, "figures are measured without knowing how they are printed"},
	{"wan", []string{"sessionapi", "testuser", "process", "session", "service"},
		"it measures operations as commands run them"},
	{"demo", []string{"sessionapi", "render", "refs", "view", "terminal", "testuser"},
		"the demo brings its own cluster and opens no profile"},
}

func TestNodesContainNoApp(t *testing.T) {
	for _, p := range load(t) {
		if p.is("cmd/swarmd") {
			deny(t, p, "a node serves the app as files", module+"/"+app)
		}
	}
}

func TestSessionctlPartsPointDown(t *testing.T) {
	withTests := func(p pkg) []string { return slices.Concat(p.Imports, p.TestImports, p.XTestImports) }
	pointDown(t, withTests, layer{app, appParts}, layer{parts, sessionctlParts})
	for _, p := range load(t) {
		if !under(p.rel(), parts, app) {
			continue
		}
		for _, imp := range slices.Concat(p.Imports, p.TestImports, p.XTestImports) {
			if strings.HasPrefix(imp, "github.com/spf13/") {
				t.Errorf("%s imports %s: flags and verbs stay in %s, a daemon and a terminal messenger "+
					"have none",
					p.rel(), imp, verbs)
			}
		}
	}
}

// usesClient lists the files of sessionctl that may use the client directly, and why.
var usesClient = map[string]string{
	"init.go": "creates a profile", "restore.go": "creates a profile", "device_link.go": "creates a profile",
	"welcome.go": "creates a profile", "profile.go": "needs the profile alone",
	"profile_export.go": "needs the profile alone",
	"password.go":       "needs the profile alone", "repair.go": "needs the profile alone",
	"recovery.go":       "handles the recovery phrase, which is never a parameter",
	"account_delete.go": "handles the recovery phrase, and removes the profile",
	"listen.go":         "runs until stopped", "chat.go": "runs until stopped", "chat_plain.go": "runs until stopped",
	"daemon_run.go": "runs until stopped", "daemon_notes.go": "runs until stopped",
	"default.go": "prints the overview", "completion.go": "completes names",
	"print.go": "looks up names to print", "pictures.go": "looks up pictures to draw",
}

// TestMethodsGoThroughTheService keeps the commands that are methods away from the client, so that a command
// and its method cannot differ.
func TestMethodsGoThroughTheService(t *testing.T) {
	reachesClient := []string{"Client", "Open", "Online", "OpenSynced", "OpenCached", "Start"}
	for _, p := range load(t) {
		if !p.is(verbs) {
			continue
		}
		eachFile(t, p, p.GoFiles, func(name string, f *ast.File, fset *token.FileSet) {
			_, exempt := usesClient[filepath.Base(name)]
			for n := range ast.Preorder(f) {
				switch n := n.(type) {
				case *ast.SelectorExpr:
					if x, ok := n.X.(*ast.Ident); ok && x.Name == "a" && !exempt &&
						slices.Contains(reachesClient, n.Sel.Name) {
						t.Errorf("%s uses a.%s: add an operation to package service", fset.Position(n.Pos()), n.Sel.Name)
					}
				case *ast.CallExpr:
					if fun, ok := n.Fun.(*ast.Ident); ok && exempt && (fun.Name == "bind" || fun.Name == "show") {
						t.Errorf("%s: a method's command is in a file that uses the client", fset.Position(n.Pos()))
					}
				}
			}
		})
	}
}

// TestTimesUseTheCallersZone forbids Time.Local: a forwarded command must use the zone of its caller.
func TestTimesUseTheCallersZone(t *testing.T) {
	for _, p := range load(t) {
		if !under(p.rel(), verbs, app) {
			continue
		}
		eachFile(t, p, p.GoFiles, func(_ string, f *ast.File, fset *token.FileSet) {
			for n := range ast.Preorder(f) {
				if call, ok := n.(*ast.CallExpr); ok && len(call.Args) == 0 {
					if fun, ok := call.Fun.(*ast.SelectorExpr); ok && fun.Sel.Name == "Local" {
						t.Errorf("%s calls Local: use In with the caller's zone", fset.Position(n.Pos()))
					}
				}
			}
		})
	}
}

func TestRenderKnowsNothingOfStarling(t *testing.T) {
	for _, p := range load(t) {
		if !p.is(app + "/render") {
			continue
		}
		for _, imp := range p.Imports {
			if rest, ours := strings.CutPrefix(imp, module+"/"); ours && rest != "internal/text/plain" {
				t.Errorf("%s imports %s: it makes text safe and aligned, whatever the text is about", p.rel(),
					rest)
			}
		}
	}
}

func TestNoPackageImportsCommands(t *testing.T) {
	for _, p := range load(t) {
		for _, imp := range slices.Concat(p.Imports, p.TestImports, p.XTestImports) {
			if rest, ours := strings.CutPrefix(imp, module+"/"); ours && (rest == verbs ||
				rest == "cmd/swarmd") {
				t.Errorf("%s imports %s: verbs are the top; what others need of them has a package below",
					p.rel(), rest)
			}
		}
	}
}

func TestAPITypesImportNoCommand(t *testing.T) {
	for _, p := range load(t) {
		if !p.is(shapes) {
			continue
		}
		deny(t, p, "documents are shared by commands, daemon and schema, so they know none of them",
			module+"/cmd/",
			"github.com/spf13/")
	}
}

// TestOnlyPaintedPicturesAreDrawn keeps bytes of others from the one way to a terminal that makes nothing
// safe.
func TestOnlyPaintedPicturesAreDrawn(t *testing.T) {
	for _, p := range load(t) {
		if under(p.rel(), "internal/cli") {
			continue
		}
		eachFile(t, p, p.GoFiles, func(_ string, f *ast.File, fset *token.FileSet) {
			ast.Inspect(f, func(n ast.Node) bool {
				call, ok := n.(*ast.CallExpr)
				if !ok || len(call.Args) != 1 {
					return true
				}
				fun, ok := call.Fun.(*ast.SelectorExpr)
				if !ok || fun.Sel.Name != "DrawPicture" {
					return true
				}
				painted, ok := call.Args[0].(*ast.CallExpr)
				if sel, of := (*ast.SelectorExpr)(nil), false; ok {
					sel, of = painted.Fun.(*ast.SelectorExpr)
					ok = of && sel.Sel.Name == "Paint"
				}
				if !ok {
					t.Errorf("%s draws something else than what package picture has painted", fset.Position(n.Pos()))
				}
				return true
			})
		})
	}
}

// TestDocumentsLiveInOnePackage wants every JSON shape of sessionctl where the daemon and the schema find it.
func TestDocumentsLiveInOnePackage(t *testing.T) {
	for _, p := range load(t) {
		if !under(p.rel(), verbs, app) || p.is(shapes) {
			continue
		}
		eachFile(t, p, p.GoFiles, func(_ string, f *ast.File, fset *token.FileSet) {
			ast.Inspect(f, func(n ast.Node) bool {
				field, ok := n.(*ast.Field)
				if !ok || field.Tag == nil {
					return true
				}
				tag, err := strconv.Unquote(field.Tag.Value)
				if err != nil {
					t.Errorf("%s: %v", fset.Position(field.Pos()), err)
				} else if _, json := reflect.StructTag(tag).Lookup("json"); json {
					t.Errorf("%s has a json tag: JSON shapes are types of %s, which commands, "+
						"daemon and schema share",
						fset.Position(field.Pos()), shapes)
				}
				return true
			})
		})
	}
}
