package main

import (
	"io"
	"path/filepath"
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client/profiletest"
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
	"sync pull":                      "its digest reads the last 90 days",
	"sync push":                      "its digest reads the last 90 days",
	"sync status":                    "its digest reads the last 90 days",
}

var pagesRead = regexp.MustCompile(`pages_read=(\d+)`)

// pagesByCommand runs every command on a profile with a number of messages, and returns the pages of the store that each has read.
func pagesByCommand(t *testing.T, rows []tableRow, messages int) map[string]int {
	pages := map[string]int{}
	swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: 1, Swarms: 1}, func(t *testing.T, w *swarmtest.World) {
		s := simulatedShell{t, w, t.TempDir()}
		values := s.prepareOutage()
		me, _ := ident.ParseAccountID(s.do("account show", "account_id"))
		bob, _ := ident.ParseAccountID(values.Replace("BOB"))
		team, _ := ident.ParseGroupID(s.do("group show team", "group_id"))
		history := profiletest.History{Me: me, Other: bob, Chats: []ident.Peer{bob, team}, Messages: messages,
			Until: time.Now().Add(-time.Hour)}
		if err := history.AddTo(filepath.Join(s.home, "profiles", "default")); err != nil {
			t.Fatal(err)
		}
		s.do("settings set receipts off", "") // those for a year of messages would fill the outbox
		s.do("read bob", "")
		s.do("read team", "")
		s.do("settings set receipts on", "")
		for _, row := range rows {
			_, out := s.try("-v " + values.Replace(row.line) + " --timeout 3s")
			for _, found := range pagesRead.FindAllStringSubmatch(out, -1) {
				n, _ := strconv.Atoi(found[1])
				pages[row.line] += n
			}
		}
	})
	return pages
}

func TestCommandsReadNoMoreOfALongerHistory(t *testing.T) {
	testenv.Extended(t)
	testenv.NoRace(t)
	const few, many = 4_000, 40_000
	const deeperTrees = 90 // pages; a scan of any index of the messages grows by more
	rows := readOutageTable(t)
	run(t.Context(), []string{"version"}, nil, io.Discard, io.Discard) // a signal handler cannot be set in fake time
	var short, long map[string]int
	t.Run("histories", func(t *testing.T) { // waits for its parallel subtests
		t.Run("short", func(t *testing.T) { short = pagesByCommand(t, rows, few) })
		t.Run("long", func(t *testing.T) { long = pagesByCommand(t, rows, many) })
	})
	if short["log bob"] == 0 {
		t.Fatal("no command has logged the pages that it read")
	}
	for _, row := range rows {
		before, after := short[row.line], long[row.line]
		if after > before+deeperTrees && readsTheHistory[row.line] == "" {
			t.Errorf("%s: read %d pages with %d messages, and %d with %d", row.line, before, few, after, many)
		}
	}
}
