package client

import (
	"fmt"
	"os"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/client/internal/inbox"
	"github.com/starling-swarm/starling/client/internal/profile"
	"github.com/starling-swarm/starling/cluster/clustertest"
	"github.com/starling-swarm/starling/internal/ident"
)

// wired returns a client that has no account, and does not run.
func wired(t *testing.T) *Client {
	t.Helper()
	p, err := profile.Make(t.TempDir(), "")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { p.Close() })
	c, err := makeClient(Config{Cluster: clustertest.New().ClusterFile(), Label: "device"}, p, ident.AccountID{}, nil)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// label names a function by its package and its own name. The packages below groupchat count as groupchat.
func label(f reflect.Value) string {
	if f.IsNil() {
		return "nil"
	}
	name := strings.TrimSuffix(runtime.FuncForPC(f.Pointer()).Name(), "-fm")
	pkg, _, _ := strings.Cut(name[strings.LastIndex(name, "/")+1:], ".")
	if strings.Contains(name, "/groupchat/") {
		pkg = "groupchat"
	}
	return pkg + name[strings.LastIndex(name, "."):]
}

// describe returns a line for each function in v, with the path to it. Lists keep their order, and tables are sorted.
func describe(path string, v reflect.Value) (lines []string) {
	if kinds, ok := v.Interface().([]inbox.MailKind); ok {
		return describeMail(path, kinds)
	}
	switch v.Kind() {
	case reflect.Func:
		return []string{path + ": " + label(v)}
	case reflect.Slice:
		for i := range v.Len() {
			lines = append(lines, describe(path, v.Index(i))...)
		}
	case reflect.Map:
		for kind, row := range v.Seq2() {
			lines = append(lines, describeRow(fmt.Sprintf("%s[%02d]", path, kind.Uint()), row)...)
		}
		slices.Sort(lines)
	default:
		return []string{fmt.Sprintf("%s: %d", path, scalar(v))}
	}
	return lines
}

// describeRow describes a row of a table without its unset fields.
func describeRow(path string, row reflect.Value) (lines []string) {
	if row.Kind() != reflect.Struct {
		return describe(path, row)
	}
	for field, v := range row.Fields() {
		if !v.IsZero() {
			lines = append(lines, describe(path+"."+field.Name, v)...)
		}
	}
	return lines
}

func scalar(v reflect.Value) uint64 {
	if v.Kind() != reflect.Bool {
		return v.Uint()
	}
	if v.Bool() {
		return 1
	}
	return 0
}

func describeMail(path string, kinds []inbox.MailKind) (lines []string) {
	for _, kind := range kinds {
		body := reflect.TypeOf(kind.Body).Elem().Name()
		kind.Body = nil
		lines = append(lines, describeRow(path+"["+body+"]", reflect.ValueOf(kind))...)
	}
	slices.Sort(lines)
	return lines
}

// A wiredPart is the Hooks of one package.
type wiredPart struct {
	name  string
	hooks any
}

func wiredParts(c *Client) []wiredPart {
	return []wiredPart{
		{"core", c.core.Hooks}, {"people", c.people.Hooks}, {"conv", c.convs.Hooks}, {"inbox", c.in.Hooks},
		{"outbox", c.out.Hooks}, {"groupchat", c.groups.Hooks}, {"attachments", c.files.Hooks}, {"histories", c.histories.Hooks},
		{"backups", c.backups.Hooks}, {"devices", c.devices.Hooks}, {"usernames", c.names.Hooks},
	}
}

func describeWiring(c *Client) (lines []string) {
	for _, part := range wiredParts(c) {
		for field, hook := range reflect.ValueOf(part.hooks).Fields() {
			lines = append(lines, describe(part.name+"."+field.Name, hook)...)
		}
	}
	return lines
}

// TestEveryHookIsSet looks at all parts of the client, so that a new one with Hooks cannot be forgotten.
func TestEveryHookIsSet(t *testing.T) {
	c, found := wired(t), 0
	for part, v := range reflect.ValueOf(c).Elem().Fields() {
		if v.Kind() != reflect.Pointer || !v.Elem().FieldByName("Hooks").IsValid() {
			continue
		}
		found++
		for field, hook := range v.Elem().FieldByName("Hooks").Fields() {
			if hook.IsNil() {
				t.Errorf("%s.Hooks.%s is nil: set it in wiring.go", part.Name, field.Name)
			}
		}
	}
	if listed := len(wiredParts(c)); found != listed {
		t.Errorf("%d parts have Hooks, but wiredParts lists %d", found, listed)
	}
}

func TestKindsOfMailAreListedOnce(t *testing.T) {
	seen := map[any]bool{}
	for _, kind := range wired(t).kindsOfMail() {
		if seen[kind.Body] {
			t.Errorf("%T is listed twice, and only its first handler would run", kind.Body)
		}
		seen[kind.Body] = true
		if (kind.Apply == nil) == (kind.ApplyUnverified == nil) {
			t.Errorf("%T needs either Apply or ApplyUnverified", kind.Body)
		}
	}
}

// TestHandlersKeepTheirOrder makes a change of the wiring deliberate. Handlers of one event share a transaction, so each
// sees the writes of those before it.
func TestHandlersKeepTheirOrder(t *testing.T) {
	const record = "testdata/wiring.txt"
	want, err := os.ReadFile(record)
	if err != nil {
		t.Fatal(err)
	}
	got := strings.Join(describeWiring(wired(t)), "\n") + "\n"
	if got != strings.ReplaceAll(string(want), "\r\n", "\n") {
		t.Errorf("the handlers differ from %s. If that is intended, replace it with:\n%s", record, got)
	}
}
