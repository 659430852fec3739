package client_test

import (
	"encoding/binary"
	"encoding/json"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/ncruces/go-sqlite3"

	"github.com/starling-swarm/starling/client/internal/profile"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/test/upgrade"
)

// A metaKey is the declaration of a key of the table meta.
type metaKey struct {
	name   string // as stored
	kind   string // Bytes, Number, Time, Flag or JSON
	prefix bool
	at     token.Position
}

func (k metaKey) covers(name string) bool {
	return name == k.name || (k.prefix && strings.HasPrefix(name, k.name))
}

var keyType = regexp.MustCompile(`^(?:store\.)?(Prefix\[(?:store\.)?)?(Bytes|Number|Time|Flag|JSON)Key\b`)

// declaredKeys returns all conversions to the types of keys in the client's source, except those that implement the types.
func declaredKeys(t *testing.T) (keys []metaKey) {
	t.Helper()
	fset := token.NewFileSet()
	must(t, filepath.WalkDir(".", func(path string, _ fs.DirEntry, err error) error {
		isSource := strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go")
		if err != nil || !isSource || filepath.ToSlash(path) == "internal/store/meta.go" {
			return err
		}
		f, err := parser.ParseFile(fset, path, nil, 0)
		if err != nil {
			return err
		}
		for n := range ast.Preorder(f) {
			call, ok := n.(*ast.CallExpr)
			if !ok {
				continue
			}
			if m := keyType.FindStringSubmatch(types.ExprString(call.Fun)); m != nil && len(call.Args) == 1 {
				name, _ := strconv.Unquote(types.ExprString(call.Args[0]))
				keys = append(keys, metaKey{name: name, kind: m[2], prefix: m[1] != "", at: fset.Position(call.Pos())})
			}
		}
		return nil
	}))
	if len(keys) == 0 {
		t.Fatal("no declaration of a key was found")
	}
	return keys
}

func TestMetaKeysAreDeclaredOnce(t *testing.T) {
	// These keys begin with another key's prefix. That is safe, because the prefix is never scanned and its suffixes are hex.
	nested := map[string]string{"invited_to_": "invited_"}
	declared := declaredKeys(t)
	keys := slices.Concat(declared, retiredKeys)
	for i, k := range declared {
		if k.name == "" || filepath.Base(k.at.Filename) != "keys.go" {
			t.Errorf("%s: declare the key as a constant in its package's keys.go", k.at)
			continue
		}
		for j, other := range keys {
			if i != j && other.covers(k.name) && nested[k.name] != other.name {
				t.Errorf("%s: key %q collides with %q of %s", k.at, k.name, other.name, other.at)
			}
		}
	}
}

// retiredKeys are the keys that a release has written and that nothing reads. They must not be given another meaning.
var retiredKeys = []metaKey{
	{name: "outage/issued", kind: "Number"}, {name: "outage/version", kind: "Number"}, {name: "room_seq", kind: "Number"},
}

// fits reports whether a stored value has the encoding of a kind of key.
func fits(kind string, value []byte) bool {
	switch kind {
	case "Bytes":
		return true
	case "JSON":
		return len(value) == 0 || json.Valid(value)
	case "Flag":
		return len(value) == 8 && binary.BigEndian.Uint64(value) <= 1
	}
	return len(value) == 8
}

// metaRows returns the table meta of a profile.
func metaRows(t *testing.T, dir string) map[string][]byte {
	t.Helper()
	p, err := profile.Open(dir, "correct horse") // of the one profile that has a password
	must(t, err)
	defer p.Close()
	rows := map[string][]byte{}
	must(t, p.DB.View(func(tx *store.Tx) error {
		tx.Query("SELECT key, value FROM meta", nil, func(s *sqlite3.Stmt) bool {
			rows[s.ColumnText(0)] = s.ColumnBlob(1, nil)
			return true
		})
		return nil
	}))
	return rows
}

func TestMetaKeysOfReleasesAreDeclared(t *testing.T) {
	testenv.Slow(t)
	keys := slices.Concat(declaredKeys(t), retiredKeys)
	slices.SortFunc(keys, func(a, b metaKey) int { return len(b.name) - len(a.name) }) // the longest prefix counts
	for _, fixture := range slices.Concat(upgrade.Fixtures(), upgrade.PrivateFixtures()) {
		stores, err := filepath.Glob(filepath.Join(upgrade.Unpack(t, fixture), "home", "profiles", "*", "store.db"))
		if err != nil || len(stores) == 0 {
			t.Fatalf("fixture %s has no profiles: %v", fixture, err)
		}
		for _, path := range stores {
			for name, value := range metaRows(t, filepath.Dir(path)) {
				i := slices.IndexFunc(keys, func(k metaKey) bool { return k.covers(name) })
				if i < 0 {
					t.Errorf("fixture %s: key %q is neither declared nor retired", fixture, name)
				} else if !fits(keys[i].kind, value) {
					t.Errorf("fixture %s: key %q has the value %x, want the encoding of a %s", fixture, name, value, keys[i].kind)
				}
			}
		}
	}
}
