package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/starling-swarm/starling/client/profiletest"
	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/cmd/internal/app/session"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// readsTheHistory lists the lines of testdata/outages.txt whose work grows with the history, and why.
var readsTheHistory = map[string]string{
	"backup on":                      "it uploads the history",
	"conv export bob --out exported": "it writes the conversation",
	"conv clear BOB":                 "it deletes the conversation",
	"contact remove BOB":             "it deletes the conversation",
	"profile repair":                 "it checks every page",
}

// directCalls are the methods without a line in testdata/outages.txt, with their parameters. No call is in progress and no daemon
// runs, so some are measured only up to that error.
var directCalls = []string{
	`call.start {"peer": "bob"}`,
	`call.answer {}`,
	`call.decline {}`,
	`call.echo-test {}`,
	`call.hangup {}`,
	`call.mute {}`,
	`call.stats {}`,
	`daemon.status {}`,
	`daemon.stop {}`,
	`daemon.token.create {"name": "reader"}`,
	`daemon.token.list {}`,
	`daemon.token.revoke {"name": "reader"}`,
	`hook.add {"name": "notify", "exec": "true"}`,
	`hook.list {}`,
	`hook.rm {"name": "notify"}`,
	`events.read {"consumer": "reader"}`,
	`events.list {}`,
	`events.attempt {"consumer": "reader", "seq": "1"}`,
	`events.set-aside {"consumer": "reader", "seq": "1"}`,
	`events.aside {"consumer": "reader"}`,
	`events.replay {"consumer": "reader"}`,
	`events.ack {"consumer": "reader", "seq": "1"}`,
	`events.forget {"consumer": "reader"}`,
}

// everyOperation returns directCalls and the lines of testdata/outages.txt, which together must cover every method.
func everyOperation(t *testing.T) []string {
	lines := slices.Clone(directCalls)
	for _, row := range readOutageTable(t) {
		lines = append(lines, row.line)
	}
	for _, m := range service.Methods() {
		command := strings.ReplaceAll(m.Name, ".", " ")
		calls := func(line string) bool {
			return strings.HasPrefix(line+" ", command+" ") || strings.HasPrefix(line, m.Name+" ")
		}
		if !slices.ContainsFunc(lines, calls) {
			t.Errorf("the method %s is neither in testdata/outages.txt nor in directCalls", m.Name)
		}
	}
	return lines
}

// A profileSize describes a profile beyond that of prepareOutage.
type profileSize struct {
	messages int
	people   int // each is a contact, and a member of the group team
	groups   int
}

// grow brings the profile of prepareOutage to a size.
func (s simulatedShell) grow(size profileSize, bob ident.AccountID) {
	me, _ := ident.ParseAccountID(s.do("account show", "account_id"))
	team, _ := ident.ParseGroupID(s.do("group show team", "group_id"))
	var people []string
	for i := range size.people {
		id := s.do(fmt.Sprintf("-p person%d init --name Person%d", i, i), "account_id")
		s.do("contact add "+id, "")
		people = append(people, id)
	}
	if len(people) > 0 {
		s.do("group add team "+strings.Join(people, " "), "")
	}
	for i := range people {
		s.do(fmt.Sprintf("-p person%d group join team", i), "")
	}
	for i := range size.groups {
		s.do(fmt.Sprint("group create other", i), "")
	}
	history := profiletest.History{Me: me, Other: bob, Chats: []ident.Peer{bob, team}, Messages: size.messages,
		Until: time.Now().Add(-time.Hour)}
	if err := history.AddTo(filepath.Join(s.home, "profiles", "default")); err != nil {
		s.t.Fatal(err)
	}
	s.do("settings set receipts off", "") // those for a year of messages would fill the outbox
	s.do("read bob", "")
	s.do("read team", "")
	s.do("settings set receipts on", "")
	s.do("sync status", "")                // the first digest reads the last 90 days
	s.do("events read idle --wait 5s", "") // fake time passes only once the search index is complete
	s.do("events forget idle", "")
}

// call opens the profile, calls a method as a daemon would, and returns the log.
func (s simulatedShell) call(m *service.Method, params string) string {
	var log bytes.Buffer
	sess := &session.Session{Home: s.home, Profile: "default", Dial: s.w.Dialer("user"), Report: service.Unattended{},
		Logger: slog.New(slog.NewTextHandler(cli.NewOutput(&log), &slog.HandlerOptions{Level: slog.LevelDebug}))}
	if _, err := sess.Online(s.t.Context()); err != nil {
		s.t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(s.t.Context(), 3*time.Second)
	defer cancel()
	_, err := service.New(service.Config{Session: sess}).Call(ctx, m, json.RawMessage(params), nil)
	if _, wrong := errors.AsType[*service.ParamError](err); wrong {
		s.t.Errorf("%s: %v", m.Name, err)
	}
	sess.Maintain(s.t.Context())
	sess.Close()
	return log.String()
}

// A cost is the work of one operation, from opening the profile to closing it. Only pages leaves out the node's share.
type cost struct {
	processor time.Duration
	allocated uint64 // bytes
	pages     int    // read from the store
}

var pagesRead = regexp.MustCompile(`pages_read=(\d+)`)

// measure runs a line of everyOperation.
func (s simulatedShell) measure(line string) (c cost) {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	began := processorTime()
	var log string
	if name, params, _ := strings.Cut(line, " "); strings.HasPrefix(params, "{") {
		log = s.call(service.Lookup(name), params)
	} else {
		_, log = s.try("-v " + line + " --timeout 3s")
	}
	c.processor = processorTime() - began
	runtime.ReadMemStats(&after)
	c.allocated = after.TotalAlloc - before.TotalAlloc
	for _, found := range pagesRead.FindAllStringSubmatch(log, -1) {
		n, _ := strconv.Atoi(found[1])
		c.pages += n
	}
	return c
}

// costsAt runs lines in order on a new profile.
func costsAt(t *testing.T, lines []string, size profileSize) map[string]cost {
	costs := map[string]cost{}
	run(t.Context(), []string{"version"}, nil, io.Discard, io.Discard) // a signal handler cannot be set in fake time
	swarmtest.SerialBubble(t, node.EmbeddedConfig{Nodes: 1, Swarms: 1}, func(t *testing.T, w *swarmtest.World) {
		s := simulatedShell{t, w, t.TempDir()}
		values := s.prepareOutage()
		bob, _ := ident.ParseAccountID(values.Replace("BOB"))
		s.grow(size, bob)
		for _, line := range lines {
			costs[line] = s.measure(values.Replace(line))
		}
	})
	return costs
}

func TestCommandsReadNoMoreOfALongerHistory(t *testing.T) {
	testenv.Extended(t)
	testenv.NoRace(t)
	const few, many = 4_000, 40_000
	const deeperTrees = 90 // pages; a scan of any index of the messages grows by more
	lines := everyOperation(t)
	var short, long map[string]cost
	t.Run("histories", func(t *testing.T) { // waits for its parallel subtests
		t.Run("short", func(t *testing.T) {
			t.Parallel()
			short = costsAt(t, lines, profileSize{messages: few})
		})
		t.Run("long", func(t *testing.T) {
			t.Parallel()
			long = costsAt(t, lines, profileSize{messages: many})
		})
	})
	if short["log bob"].pages == 0 || short[directCalls[0]].pages == 0 {
		t.Fatal("commands or calls have not logged the pages that they read")
	}
	for _, line := range lines {
		before, after := short[line].pages, long[line].pages
		if after > before+deeperTrees && readsTheHistory[line] == "" {
			t.Errorf("%s: read %d pages with %d messages, and %d with %d", line, before, few, after, many)
		}
	}
}

var (
	usualMessages = flag.Int("usual-messages", 20_000, "of the usual profile in TestCostsOfLargeProfiles")
	usualPeople   = flag.Int("usual-people", 40, "the contacts and members of that profile")
	usualGroups   = flag.Int("usual-groups", 6, "the groups of that profile")
)

// TestCostsOfLargeProfiles is a benchmark, and is a test only because fake time needs one. The row "account show" is the start
// of a command, and "contact list" that of one which fetches first.
func TestCostsOfLargeProfiles(t *testing.T) {
	if flag.Lookup("test.run").Value.String() != t.Name() {
		t.Skip("a benchmark: select it by its full name")
	}
	lines := everyOperation(t)
	usual := profileSize{*usualMessages, *usualPeople, *usualGroups}
	sizes := []profileSize{
		usual,
		{10 * usual.messages, usual.people, usual.groups},
		{usual.messages, 10 * usual.people, 10 * usual.groups},
	}
	var costs []map[string]cost
	for _, size := range sizes {
		costs = append(costs, costsAt(t, lines, size))
	}
	table := tabwriter.NewWriter(t.Output(), 0, 0, 2, ' ', 0)
	fmt.Fprintf(table, "sizes: %+v\n", sizes)
	fmt.Fprintln(table, "\tusual: ms\tMB allocated\tpages\tmore messages: ms\tMB\tpages\tmore people: ms\tMB\tpages")
	for _, line := range lines {
		fmt.Fprintf(table, "%.40s", line)
		for _, at := range costs {
			c := at[line]
			fmt.Fprintf(table, "\t%d\t%d\t%d", c.processor.Milliseconds(), c.allocated>>20, c.pages)
		}
		fmt.Fprintln(table)
	}
	if err := table.Flush(); err != nil {
		t.Fatal(err)
	}
}
