package archtest

import (
	"go/ast"
	"go/token"
	"go/types"
	"maps"
	"path/filepath"
	"strings"
	"testing"
)

const rooms = "client/internal"

// clientRooms says, for each package below client/internal, which of the others it may import, from the
// bottom up. Each holds what it owns alone: rows of the store, a lock, a loop.
var clientRooms = []part{
	{"content", nil, "what a body may say is decided by its bytes alone"},
	{"store", []string{"content"}, "rows know nothing of those who write them"},
	{"store/storetest", nil, "it reads the files without the code that wrote them"},
	{"secrets", nil, "a file of keys knows nothing of what they open"},
	{"circuit", nil, "the way to a mailbox does not depend on whose it is"},
	{"grind", nil, "a computation does not know its purpose"},
	{"jobs", []string{"store"}, "its rules are the same for every job"},
	{"core", []string{"store", "secrets", "circuit", "grind", "jobs"},
		"everybody stands on it, so it knows none of them; it calls them through its Hooks"},
	{"masterkey", []string{"core", "secrets", "grind"}, "a key does not know the files that it encrypts"},
	{"profile", []string{"core", "store", "secrets", "masterkey"}, "a profile opens without a network"},
	{"export", []string{"core", "store", "profile", "masterkey"}, "an export copies files, and does not read them"},
	{"people", []string{"core", "store", "content"},
		"what is known of accounts does not depend on what was said to them"},
	{"conv", []string{"core", "jobs", "store", "people", "content"},
		"rows change in the same way wherever a change comes from"},
	{"onetime", []string{"core", "store"}, "a mailbox for one use does not know the use"},
	{"inbox", []string{"core", "jobs", "store", "people", "conv", "content"},
		"it passes mail on through its Hooks, and names none of their packages"},
	{"outbox", []string{"core", "jobs", "store", "people", "conv", "content", "inbox"},
		"it delivers through its Hooks, and names none of their packages"},
	{"membership", nil, "the status of an account in a group follows from its facts alone"},
	{"succession", nil, "a take-over is decided by times alone"},
	{"groupchat/lease", nil, "taking turns needs only the IDs of groups"},
	{"groupchat/member", belowGroups("lease"), "the base of groups knows none of their features"},
	{"groupchat/advice", belowGroups("member"), "advice changes no role"},
	{"groupchat/view", belowGroups("member", "advice"), "a view changes nothing"},
	{"groupchat/successor", belowGroups("member"), "whoever writes to a group first asks whether it was replaced"},
	{"groupchat/messages", belowGroups("member", "successor"), "messages do not depend on how the group changes"},
	{"groupchat/pins", belowGroups("member"), "pinned messages are passed on after an admission, however that came about"},
	{"groupchat/admin", belowGroups("member", "advice", "view", "successor", "pins"), "an admin knows other devices only by their requests"},
	{"groupchat/join", belowGroups("member", "view", "successor", "messages"), "a guest knows admins only by their commits"},
	{"groupchat/backfill", belowGroups("member", "messages", "admin"), "members judge a recovery as admins do"},
	{"groupchat/rebase", append(belowGroups("member", "admin"), "grind"), "a repair repeats the changes of admins"},
	{"groupchat/takeover", belowGroups("member", "successor", "messages", "admin", "join"),
		"a take-over consists of a message, a new group and its invitations"},
	{"groupchat", belowGroups("member", "advice", "view", "successor", "messages", "pins", "admin", "join", "backfill", "rebase",
		"takeover"),
		"closed groups know no other use of the account"},
	{"docsync", []string{"core", "store", "people", "conv", "inbox", "outbox", "groupchat"},
		"documents are merged in the same way however a device joined"},
	{"usernames", []string{"core", "store", "people", "inbox", "docsync", "grind"},
		"everything else addresses accounts by ID"},
	{"push", []string{"core", "store", "people", "conv", "groupchat"}, "nothing else depends on notifications"},
	{"callstate", nil, "the states of a call are pure"},
	{"callsdp", nil, "a description is decided by its bytes alone"},
	{"rtc", nil, "WebRTC does not know what carries its packets"},
	{"calls", []string{"core", "store", "people", "conv", "content", "inbox", "groupchat", "callstate",
		"callsdp",
		"rtc"}, "nothing else depends on calls"},
	{"attachments", []string{"core", "jobs", "store", "conv", "content", "onetime", "outbox"},
		"a file is the same whoever it is for"},
	{"histories", []string{"core", "jobs", "store", "people", "conv", "content", "onetime", "inbox", "attachments"},
		"a history is handed over whatever the account is used for"},
	{"catalog", nil, "the format of a backup is decided by its bytes alone"},
	{"backups", []string{"core", "store", "catalog", "onetime", "attachments", "histories"},
		"a backup has the records of a history, whatever the account is used for"},
	{"devices", []string{"backups", "core", "store", "people", "content", "onetime", "inbox", "groupchat", "histories",
		"docsync", "profile"},
		"a new device needs everything else, and nothing else needs to know how it joined"},
	{"repair", []string{"store", "secrets", "masterkey", "profile", "core", "docsync", "backups"},
		"a repair works on the files of a closed profile"},
}

func TestClientPackagesAreLayered(t *testing.T) {
	pointDown(t, sourceImports, layer{rooms, clientRooms})
	for _, p := range load(t) {
		if under(p.rel(), rooms) && p.imports("client") {
			t.Errorf("%s imports client: the face stands on the rooms, never the other way round", p.rel())
		}
	}
}

// TestStoreHasOneEntryPoint wants every transaction that writes to go through core, which makes memory forget
// what it knew better than the disk when one fails.
func TestStoreHasOneEntryPoint(t *testing.T) {
	// Apart from core, these only read, or write what no cache holds.
	owners := []string{rooms + "/core", rooms + "/store", rooms + "/profile", rooms + "/export", rooms + "/repair"}
	for _, p := range load(t) {
		if !under(p.rel(), "client") || under(p.rel(), owners...) {
			continue
		}
		eachFile(t, p, p.GoFiles, func(_ string, f *ast.File, fset *token.FileSet) {
			ast.Inspect(f, func(n ast.Node) bool {
				if s, ok := n.(*ast.SelectorExpr); ok {
					if types.ExprString(s) == "store.Open" || s.Sel.Name == "DB" {
						t.Errorf("%s opens the store: transactions go through core.Core",
							fset.Position(n.Pos()))
					}
				}
				return true
			})
		})
	}
}

// ownBackoff lists the files of the client that retry by their own rules, and why no job does that for them.
var ownBackoff = map[string]string{
	"attachments/download.go":          "a caller waits, and it gives up after three attempts",
	"core/ask.go":                      "a caller waits for five seconds",
	"core/disk.go":                     "it runs before the jobs",
	"devices/join.go":                  "there is no account yet",
	"devices/restore.go":               "there is no account yet",
	"groupchat/admin/backoff.go":       "the worker of a group",
	"groupchat/member/subscription.go": "the worker of a group",
	"groupchat/steps.go":               "the worker of a group",
	"histories/files.go":               "it gives up after a few attempts, inside a job",
	"inbox/inbox.go":                   "its subscription is the connection",
	"outbox/outbox.go":                 "the worker of a mailbox",
	"outbox/outcome.go":                "the worker of a mailbox",
}

// TestBackgroundWorkIsAJob keeps further loops from deciding again about backoff, reconnections and commands.
func TestBackgroundWorkIsAJob(t *testing.T) {
	unused := maps.Clone(ownBackoff)
	for _, p := range load(t) {
		if !p.is("client") && !under(p.rel(), rooms) {
			continue
		}
		eachFile(t, p, p.GoFiles, func(file string, f *ast.File, fset *token.FileSet) {
			name := strings.TrimPrefix(p.rel()+"/"+filepath.Base(file), rooms+"/")
			ast.Inspect(f, func(n ast.Node) bool {
				if s, ok := n.(*ast.SelectorExpr); ok && types.ExprString(s) == "retry.NextDelay" {
					delete(unused, name)
					if ownBackoff[name] == "" {
						t.Errorf("%s has a backoff of its own: add a job to client/jobs.go", fset.Position(n.Pos()))
					}
				}
				return true
			})
		})
	}
	for name := range unused {
		t.Errorf("%s has no backoff of its own: remove it from ownBackoff", name)
	}
}

// TestHandlerTablesImportNoHandler wants the files that read the tables of handlers to know none of their packages.
func TestHandlerTablesImportNoHandler(t *testing.T) {
	for _, p := range load(t) {
		if !p.is(rooms+"/inbox") && !p.is(rooms+"/outbox") {
			continue
		}
		for _, imp := range p.Imports {
			if strings.HasPrefix(imp, module+"/"+rooms+"/groupchat") ||
				strings.HasPrefix(imp, module+"/"+rooms+"/attachments") ||
				strings.HasPrefix(imp, module+"/"+rooms+"/histories") {
				t.Errorf("%s imports %s: list the handler in client/wiring.go", p.rel(), imp)
			}
		}
	}
}

// TestNothingServesTestsAlone wants every exported function of the packages that the client is made of to be
// called by a program: what only tests need lies in files of tests.
func TestNothingServesTestsAlone(t *testing.T) {
	used := map[string]bool{
		"Unwrap":     true, // by package errors
		"SetHook":    true, // by tests: nothing outside of a write can make it die half-way
		"Interfaces": true, // by pion
		// by SQLite
		"OpenFilename": true, "Pragma": true, "DeviceCharacteristics": true, "Tokenize": true,
		"CheckReservedLock": true,
	}
	declared := map[string]token.Position{}
	for _, p := range load(t) {
		eachFile(t, p, p.GoFiles, func(_ string, f *ast.File, fset *token.FileSet) {
			for _, d := range f.Decls {
				own := "" // a function that only calls its namesake is not in use by that
				if fn, ok := d.(*ast.FuncDecl); ok {
					own = fn.Name.Name
					if under(p.rel(), rooms) && fn.Name.IsExported() {
						declared[own] = fset.Position(fn.Pos())
					}
				}
				ast.Inspect(d, func(n ast.Node) bool {
					if id, ok := n.(*ast.Ident); ok && id.Name != own {
						used[id.Name] = true
					}
					return true
				})
			}
		})
	}
	for name, at := range declared {
		if !used[name] {
			t.Errorf("%s: no program calls %s: move it to the tests that do", at, name)
		}
	}
}
