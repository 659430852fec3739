package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func (s simulatedShell) mailbox(profile string) sessionapi.Mailbox {
	s.t.Helper()
	var status sessionapi.NetStatus
	code, out := s.try("--json -q -p " + profile + " net status")
	if err := json.Unmarshal([]byte(out), &status); err != nil || code != 0 {
		s.t.Fatalf("net status: exit code %d, %v: %s", code, err, out)
	}
	return status.Mailbox
}

func (s simulatedShell) says(line string, code int, text string) {
	s.t.Helper()
	if got, out := s.try(line); got != code || !strings.Contains(out, text) {
		s.t.Errorf("%s: got exit code %d, want %d and %q: %s", line, got, code, text, out)
	}
}

func TestCommandsSayWhoseMailboxIsUnavailable(t *testing.T) {
	testenv.Extended(t)
	testenv.NoRace(t)
	run(t.Context(), []string{"version"}, nil, io.Discard, io.Discard) // a signal handler cannot be set in fake time
	swarmtest.Bubble(t, node.EmbeddedConfig{}, func(t *testing.T, w *swarmtest.World) {
		s := simulatedShell{t, w, t.TempDir()}
		s.writeCluster()
		alice := s.do("-p alice init --name Alice", "account_id")
		hers := s.mailbox("alice")
		var bob, bobID string // an account in the other swarm
		his := hers
		for i := 0; his.Swarm == hers.Swarm; i++ {
			bob = fmt.Sprint("bob", i)
			bobID = s.do("-p "+bob+" init --name Bob", "account_id")
			his = s.mailbox(bob)
		}
		var stopped []int
		for i, n := range w.Nodes() {
			isNode := func(r sessionapi.Replica) bool { return r.ID == n.ID.String() }
			if slices.ContainsFunc(hers.Replicas, isNode) && !slices.ContainsFunc(his.Replicas, isNode) {
				stopped = append(stopped, i)
				w.Crash(t, i)
			}
		}
		if !hers.Available || len(stopped) != 2 {
			t.Fatalf("got mailboxes %+v and %+v, want them available, with one replica in common", hers, his)
		}

		outage := fmt.Sprintf("mailbox is unavailable: swarm %d has 1 of its 3 replicas", hers.Swarm)
		if m := s.mailbox("alice"); m.Available || m.Swarm != hers.Swarm || !strings.Contains(m.Problem, outage) {
			t.Errorf("got mailbox %+v, want %q", m, outage)
		}
		s.says("-p alice net status", cli.ExitOK, "! your "+outage)
		s.says("-p alice wait cluster --timeout 8s", cli.ExitTimeout, "your "+outage)
		s.says("-p alice send "+bobID+" hello --timeout 3s", cli.ExitNetwork, "queued, not sent yet: your "+outage)
		s.says("-p alice sync status --timeout 1s", cli.ExitOK, "queued messages")
		if _, out := s.try("--json -p alice log " + bobID); !strings.Contains(out, `"cause"`) || strings.Contains(out, "canceled") {
			t.Errorf("got %s, want a queued message with the outage as its cause", out)
		}
		s.says("-p alice log "+bobID, cli.ExitOK, "showing local data: your "+outage)
		s.says("-p alice sync pull", cli.ExitNetwork, "\n  your "+outage)
		s.says("-p nobody wait cluster --timeout 8s", cli.ExitTimeout, "at least one "+outage)
		s.says("-p "+bob+" wait cluster", cli.ExitOK, "your mailbox is available")
		s.says("-p "+bob+" send "+alice+" hello", cli.ExitNetwork, "queued, not sent yet: the recipient's "+outage)

		var waiting sync.WaitGroup
		waiting.Go(func() { s.says("-p alice wait cluster --timeout 5m", cli.ExitOK, "your mailbox is available") })
		time.Sleep(time.Second)
		s.says("-p alice account show", cli.ExitOK, "Alice") // the wait does not keep the profile
		w.Restart(t, stopped[0])
		waiting.Wait()
		s.says("-p nobody wait cluster", cli.ExitOK, "all mailboxes are available")
		s.says("-p alice send "+bobID+" again", cli.ExitOK, "stored")
	})
}

func TestWaitForTheClusterNeedsNoTemporaryDirectory(t *testing.T) {
	cluster := testCluster(t)
	cmd := exec.CommandContext(t.Context(), "sessionctl", "--home", t.TempDir(), "--cluster", cluster, "wait", "cluster",
		"--timeout", patience.String())
	cmd.Env = append(os.Environ(), "TMPDIR="+filepath.Join(t.TempDir(), "missing"))
	if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), "all mailboxes are available") {
		t.Errorf("got %v: %s", err, out)
	}
}

// A daemon that cannot connect has no available mailbox, whereas one that is refused cannot tell.
func TestWaitBelievesADaemonThatCannotConnect(t *testing.T) {
	for exit, want := range map[int]bool{cli.ExitNetwork: true, cli.ExitTimeout: true, cli.ExitDenied: false} {
		own, host := net.Pipe()
		go func() {
			defer host.Close()
			_, _ = bufio.NewReader(host).ReadString('\n')
			fmt.Fprintf(host, `{"jsonrpc":"2.0","id":1,"error":{"code":%d,"message":"connect"}}`+"\n", exit)
		}()
		if m, ok := mailboxOfHost(t.Context(), own, new(directory.Directory)); ok != want || m.Available {
			t.Errorf("exit code %d: got %+v, %t, want no available mailbox and %t", exit, m, ok, want)
		}
	}
}

func TestWaitForEventsThatEndsBeforeTheConnectionIsNoOutage(t *testing.T) {
	onCall(t, func(s simulatedShell, _ string) {
		s.w.Net.Shape(memnet.Quality{Delay: 10 * time.Millisecond}, "user")
		s.says("events read archive --wait 1ms", cli.ExitOK, "")
	})
}
