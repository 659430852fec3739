package main

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// inTwoGroups runs f with the default profile and its contact bob, who is the admin of their groups club and choir.
func inTwoGroups(t *testing.T, f func(s simulatedShell)) {
	testenv.Extended(t)
	testenv.NoRace(t)
	run(t.Context(), []string{"version"}, nil, io.Discard, io.Discard) // a signal handler cannot be set in fake time
	swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: 1, Swarms: 1}, func(t *testing.T, w *swarmtest.World) {
		s := simulatedShell{t, w, t.TempDir()}
		s.writeCluster()
		alice := s.do("init --name Alice", "account_id")
		bob := s.do("-p bob init --name Bob", "account_id")
		s.do("contact add "+bob+" --nick bob", "")
		s.do("-p bob contact add "+alice+" --nick alice", "")
		for _, name := range []string{"club", "choir"} {
			s.do("-p bob group create "+name+" alice", "")
			s.do("group join "+name, "")
		}
		f(s)
	})
}

// traffic runs a command that must succeed, and returns the bytes that it has sent and received.
func (s simulatedShell) traffic(line string) int64 {
	s.t.Helper()
	host := s.w.Net.Host("user")
	sentBefore, receivedBefore := host.Traffic()
	s.do(line, "")
	sent, received := host.Traffic()
	return sent - sentBefore + received - receivedBefore
}

func TestCommandsAboutOneChatFetchNoOtherGroup(t *testing.T) {
	inTwoGroups(t, func(s simulatedShell) {
		s.do("group create team", "")
		lines := []string{"log club", "log bob", "log me", "read club", "conv show club", "conv pin club", "conv mute club --for 1h",
			"conv export club --out exported", "attachment list club", "file list", "group show club", "group pinned club",
			"group describe team text", "group link team", "poll show last:club", "poll vote last:club 1", "react last:club 👍",
			"poll close last:club", "typing bob"}
		measure := func() map[string]int64 {
			s.do("poll create club When? Friday Sunday", "")
			s.do("sync pull", "")
			if err := os.RemoveAll(filepath.Join(s.home, "exported")); err != nil {
				s.t.Fatal(err)
			}
			bytes := map[string]int64{}
			for _, line := range lines {
				bytes[line] = s.traffic(line)
			}
			return bytes
		}
		few := measure()
		const added = 20
		for i := range added {
			s.do(fmt.Sprint("group create other", i), "")
		}
		many := measure()
		const perGroup = 2_000 // bytes; fetching one takes over 10,000
		for _, line := range lines {
			if many[line] > few[line]+added*perGroup {
				s.t.Errorf("%s: got %d bytes with 3 groups, and %d with %d more", line, few[line], many[line], added)
			}
		}
	})
}

func TestCommandAboutOneChatShowsWhatAFullFetchWould(t *testing.T) {
	inTwoGroups(t, func(s simulatedShell) {
		s.do("-p bob send club first", "")
		s.says("log club", cli.ExitOK, "first")

		time.Sleep(time.Second) // in fake time, both could be stored in the same millisecond
		s.do("-p bob send choir second", "")
		s.says("react last 👍 --json", cli.ExitOK, "second")

		unknown := s.do("-p bob send choir third", "id")
		s.says("react "+unknown+" 👍 --json", cli.ExitOK, "third")

		s.do("-p bob group rename choir singers", "")
		s.says("log singers", cli.ExitOK, "third")

		s.do("-p bob group create crew alice", "")
		s.says("group show crew", cli.ExitOK, "crew")

		// After the fetch of its old group, the name means another.
		s.do("-p bob group remove club alice", "")
		s.do("-p bob group rename singers club", "")
		s.says("log #club", cli.ExitOK, "third")
	})
}

func TestDeviceThatReadsOneChatLosesNothingOfAnother(t *testing.T) {
	inTwoGroups(t, func(s simulatedShell) {
		s.do("-p bob send choir rehearsal", "")
		s.do("log club", "")
		if _, out := s.try("search rehearsal"); strings.Contains(out, "Bob") || strings.Contains(out, "bob") {
			s.t.Fatalf("got %q, want that the other group has not been fetched", out)
		}
		time.Sleep(2 * time.Hour)
		full := s.traffic("log club")
		s.says("search rehearsal --json", cli.ExitOK, `"text":"rehearsal"`)
		if next := s.traffic("log club"); next >= full {
			s.t.Errorf("got %d bytes after a full fetch of %d, want fewer", next, full)
		}
	})
}

func TestLongWaitInOneChatFetchesTheOtherGroups(t *testing.T) {
	inTwoGroups(t, func(s simulatedShell) {
		s.do("-p bob send choir rehearsal", "")
		s.says("receive --in bob --timeout 121m", cli.ExitTimeout, "got 0 of 1")
		s.says("search rehearsal --json", cli.ExitOK, `"text":"rehearsal"`)
	})
}
