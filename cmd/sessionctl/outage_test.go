package main

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/cli"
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
		cluster, err := w.ClusterFile().Encode()
		if err == nil {
			err = os.WriteFile(filepath.Join(s.home, "cluster.json"), cluster, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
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
		s.says("-p alice log "+bobID, cli.ExitOK, "showing local data: your "+outage)
		s.says("-p alice sync pull", cli.ExitTimeout, "\n  your "+outage)
		s.says("-p nobody wait cluster --timeout 8s", cli.ExitTimeout, "at least one "+outage)
		s.says("-p "+bob+" wait cluster", cli.ExitOK, "your mailbox is available")
		s.says("-p "+bob+" send "+alice+" hello", cli.ExitNetwork, "queued, not sent yet: the recipient's "+outage)

		w.Restart(t, stopped[0])
		s.says("-p alice wait cluster", cli.ExitOK, "your mailbox is available")
		s.says("-p nobody wait cluster", cli.ExitOK, "all mailboxes are available")
		s.says("-p alice send "+bobID+" again", cli.ExitOK, "stored")
	})
}
