package client

import (
	"fmt"
	"os"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/cluster/clustertest"
	"github.com/starling-swarm/starling/internal/ident"
)

// wired returns a client that has no account, and does not run.
func wired(t *testing.T) *Client {
	t.Helper()
	p, err := core.MakeProfile(t.TempDir(), "")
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

// field follows a path of field names.
func field(c *Client, path string) reflect.Value {
	v := reflect.ValueOf(c)
	for name := range strings.SplitSeq(path, ".") {
		v = reflect.Indirect(v).FieldByName(name)
	}
	return v
}

// describeMail describes the handlers of each kind of body.
func describeMail(c *Client) (lines []string) {
	for name, table := range map[string]string{"Apply": "mail", "ApplyUnverified": "unverified", "Summarize": "summaries"} {
		handlers := field(c, "in.handlers."+table)
		for kind, handler := range reflect.NewAt(handlers.Type(), handlers.Addr().UnsafePointer()).Elem().Seq2() {
			body := kind.Interface().(reflect.Type).Elem().Name()
			lines = append(lines, describe("inbox.Mail["+body+"]."+name, handler)...)
		}
	}
	slices.Sort(lines)
	return lines
}

func describeWiring(c *Client) (lines []string) {
	for _, hook := range [][2]string{
		{"core.Rollback", "core.hooks.rollback"}, {"core.Online", "core.hooks.online"},
		{"core.Adopted", "core.hooks.adopted"}, {"core.Restored", "core.hooks.restored"},
		{"core.Kick", "core.hooks.kick"}, {"core.Render", "core.hooks.render"},
		{"people.Approved", "people.approved"}, {"people.NewGeneration", "people.onGeneration"},
		{"people.Replaced", "people.onReplaced"}, {"people.LateMail", "people.onLate"},
		{"people.RefreshDue", "people.wakeUpkeep"},
		{"conv.Deleted", "convs.onDeleted"}, {"conv.Moderates", "convs.moderates"},
		{"inbox.Mail", ""}, {"inbox.Copies", "in.handlers.copies"},
		{"inbox.Delta", "in.handlers.delta"}, {"inbox.LinkRequest", "in.handlers.link"},
		{"inbox.Profile", "in.handlers.profile"}, {"inbox.Expected", "in.handlers.expected"},
		{"inbox.HiddenReceipt", "in.hidden"}, {"inbox.Accepted", "in.accepted"}, {"inbox.Missing", "in.missing"},
		{"inbox.Filling", "in.filling"}, {"inbox.ReadAhead", "in.ahead"},
		{"outbox.Deliveries", "out.deliverers"}, {"outbox.HiddenFailure", "out.lost"},
		{"outbox.RenewFiles", "out.renew"}, {"outbox.QueriesChanged", "out.asked"},
		{"groupchat.Signal", "groups.messages.onSignal"}, {"groupchat.Departure", "groups.onDeparture"},
		{"groupchat.RestoredUntil", "groups.member.RestoredUntil"},
		{"attachments.OpenBackup", "files.backup"}, {"histories.Missed", "histories.missed"},
		{"docsync.UpkeepDue", "docs.wakeUpkeep"}, {"docsync.ScheduleChanged", "docs.scheduleChanged"},
		{"backups.SyncAll", "backups.sync"},
		{"devices.UpkeepDue", "devices.wakeUpkeep"}, {"devices.SyncAll", "devices.syncAll"},
		{"usernames.NameLost", "names.announce"},
	} {
		if hook[1] == "" {
			lines = append(lines, describeMail(c)...)
		} else {
			lines = append(lines, describe(hook[0], field(c, hook[1]))...)
		}
	}
	return lines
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
