package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/internal/version"
)

func TestOtherNodesShowAScheduleAndItsProblems(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 3, 3)
		set := func(node int, schedule BackupSchedule) Status {
			t.Helper()
			if err := c.nodes[node].node.SetBackupSchedule(schedule); err != nil {
				t.Fatal(err)
			}
			return c.nodes[2].node.Status(t.Context())
		}
		if s := set(0, BackupSchedule{Off: true}); !s.BackupsOff {
			t.Error("the reminder is off on one node only")
		}
		s := set(1, BackupSchedule{Dir: "/backups", Failure: "disk full"})
		if s.BackupsOff || !s.BackupsDaily || len(s.Problems) != 1 || !strings.Contains(s.Problems[0].What, "disk full") {
			t.Errorf("got off %v, daily %v and %v; want a schedule that has failed", s.BackupsOff, s.BackupsDaily, s.Problems)
		}
		s = set(1, BackupSchedule{Dir: "/backups", Warning: "may be behind"})
		if len(s.Problems) != 1 || !strings.Contains(s.Problems[0].What, "may be behind") {
			t.Errorf("after a warning: got %v, want it as a problem", s.Problems)
		}
		if s = set(1, BackupSchedule{Dir: "/backups"}); len(s.Problems) > 0 {
			t.Errorf("after a success: got %v", s.Problems)
		}
		for i, n := range c.nodes {
			if got := s.Nodes[i].Release; got != version.Number {
				t.Errorf("got version %q, want %q", got, version.Number)
			}
			n.crash()
		}
		time.Sleep(49 * time.Hour)
		for _, n := range c.nodes {
			n.start()
		}
		time.Sleep(time.Minute)
		if got := fmt.Sprint(c.nodes[2].node.Status(t.Context()).Problems); !strings.Contains(got, "daily backup has not run") {
			t.Errorf("after two days: got %s, want a missed backup", got)
		}
	})
}

func TestAcceptedCopyCountsAsALoss(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c := startForPhotos(t, 2, nil)
		n := c.nodes[0].node
		c.nodes[1].crash()
		time.Sleep(time.Minute)
		for _, dryRun := range []bool{true, false} {
			if _, err := n.AcceptCopy(t.Context(), 1, dryRun); err != nil {
				t.Fatal(err)
			}
			time.Sleep(5 * time.Second)
			if got := n.ownStatus().LastLoss; (got == 0) != dryRun {
				t.Errorf("dry run %v: got a loss at %v", dryRun, got)
			}
		}
		// A file has the real time, which is in the nodes' future.
		if err := os.Chtimes(filepath.Join(n.cfg.Dir, "copy-accepted"), time.Time{}, time.Now()); err != nil {
			t.Fatal(err)
		}
		c.nodes[1].start()
		time.Sleep(time.Minute)
		own, other := n.Status(t.Context()), c.nodes[1].node.Status(t.Context())
		if own.LastLoss == 0 || other.LastLoss != 0 || other.LastPeerLoss != own.LastLoss {
			t.Errorf("got a loss at %v, and on the other node at %v and of a peer at %v; want it there as a peer's only",
				own.LastLoss, other.LastLoss, other.LastPeerLoss)
		}
	})
}
