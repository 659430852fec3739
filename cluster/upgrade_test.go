package cluster

import (
	"bytes"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/consensus"
	"github.com/starling-swarm/starling/cluster/internal/mailstore"
	"github.com/starling-swarm/starling/cluster/internal/supervisor"
	"github.com/starling-swarm/starling/cluster/internal/swarm"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/internal/transport/netfault"
	fixture "github.com/starling-swarm/starling/test/upgrade"
)

// layout1Node returns the upgrade of a node of the first release's fixture, whose other nodes are down.
func layout1Node(t *testing.T, root, node string) *upgrade {
	t.Helper()
	b, err := os.ReadFile(filepath.Join(root, "cluster", "cluster.json"))
	if err != nil {
		t.Fatal(err)
	}
	file, err := directory.ParseClusterFile(b)
	if err != nil {
		t.Fatal(err)
	}
	key := private.KeyOf([32]byte{1})
	cfg, err := Config{Identity: key.Signing(), ClusterFile: file, Secret: key, PeerAddr: "127.0.0.1:1",
		GossipBind: "127.0.0.1:2", ClientAddrs: []string{"127.0.0.1:3"}, WALSegmentBytes: 1 << 20,
		Dir:    filepath.Join(root, "cluster", node, "data"),
		Faults: netfault.Over(memnet.New(1).Host("127.0.0.1"))}.withDefaults()
	if err != nil {
		t.Fatal(err)
	}
	return &upgrade{cfg: cfg}
}

func TestUpgradeSurvivesACrashAtEveryStep(t *testing.T) {
	testenv.Extended(t)
	root := fixture.Unpack(t, fixture.FirstRelease)
	u := layout1Node(t, root, "node-1")
	old := fixture.Hashes(t, u.cfg.Dir)
	crash, committed := errors.New("crash"), false
	commit := func() error { committed = true; return nil }
	// Each attempt gets one step further than the last, until the commit. From there on the steps that are
	// done stay done, so each attempt gets through one more rename.
	for limit, attempts := 0, 0; ; attempts++ {
		steps, moving := 0, supervisor.Exists(u.path(keptDir))
		limit++
		if moving {
			limit = 5 // commit, mkdir, sync, swap and its first step
		}
		u.pause = func() error {
			if steps++; steps > limit {
				return crash
			}
			return nil
		}
		err := u.run(commit)
		if err == nil {
			t.Logf("%d crashes", attempts)
			break
		}
		if !errors.Is(err, crash) {
			t.Fatalf("attempt %d: %v", attempts, err)
		}
		now := fixture.Hashes(t, u.cfg.Dir)
		for name, sum := range old {
			if now[name] != sum && (!committed || now[keptDir+"/"+name] != sum) {
				t.Fatalf("after crash %d (committed: %v), the old %s is gone or changed", attempts, committed,
					name)
			}
		}
	}
	clean := layout1Node(t, fixture.Unpack(t, fixture.FirstRelease), "node-1")
	if err := clean.run(commit); err != nil {
		t.Fatal(err)
	}
	if got, want := states(t, u.cfg.Dir), states(t, clean.cfg.Dir); len(want) == 0 || !maps.Equal(got, want) {
		t.Errorf("the mailboxes of %d swarms differ from the %d of an upgrade without crashes", len(got),
			len(want))
	}
	if isLayout1(u.cfg.Dir) || supervisor.Exists(u.path(stagedDir)) {
		t.Error("the upgrade is not complete")
	}
}

// states returns, for each swarm of a converted data directory, the snapshot of its mailboxes at the end of
// its log. It uses the replicas up.
func states(t *testing.T, dir string) map[string]string {
	t.Helper()
	out := make(map[string]string)
	for _, raft := range supervisor.RaftDirs(dir) {
		if filepath.Base(raft) != "raft" {
			continue
		}
		store, err := mailstore.Open(supervisor.MailDirOf(raft), mailstore.Options{})
		if err != nil {
			t.Fatal(err)
		}
		defer store.Close()
		err = consensus.ForceNewGroup(consensus.Config{Self: consensus.ServerID{Node: ident.NodeID{1}},
			Dir: raft,
			FSM: swarm.NewFSM(store, time.Now), Mux: new(consensus.Mux), WALSegmentBytes: 1 << 20})
		if err != nil {
			t.Fatal(err)
		}
		snapshot, err := store.Snapshot()
		if err != nil {
			t.Fatal(err)
		}
		var b bytes.Buffer
		err = snapshot.Persist(&b)
		snapshot.Release()
		if err != nil {
			t.Fatal(err)
		}
		out[filepath.Base(filepath.Dir(raft))] = b.String()
	}
	return out
}

// Nodes 3 and 5 were stopped cleanly, so their stores hold what the first release made of its whole log.
func TestVersion1CommandsReplayToTheStateOfTheFirstRelease(t *testing.T) {
	testenv.Extended(t)
	replay := func(remove ...string) map[string]string {
		root := fixture.Unpack(t, fixture.FirstRelease)
		all := make(map[string]string)
		for _, node := range []string{"node-3", "node-5"} {
			u := layout1Node(t, root, node)
			for _, pattern := range remove {
				files, _ := filepath.Glob(u.path("swarms", "*", pattern))
				for _, f := range files {
					if err := os.Remove(f); err != nil {
						t.Fatal(err)
					}
				}
			}
			if err := u.run(func() error { return nil }); err != nil {
				t.Fatal(err)
			}
			for swarm, state := range states(t, u.cfg.Dir) {
				all[node+"/"+swarm] = state
			}
		}
		return all
	}
	want := replay()
	if len(want) == 0 || !maps.Equal(replay("mail/mailboxes.db"), want) {
		t.Error("snapshot and log give other mailboxes than the first release had")
	}
	if !maps.Equal(replay("mail/mailboxes.db", "raft/snapshots/*"), want) {
		t.Error("the whole log gives other mailboxes than the first release had")
	}
}

func TestDamagedLayout1LogIsRefusedAndKept(t *testing.T) {
	testenv.Extended(t)
	u := layout1Node(t, fixture.Unpack(t, fixture.FirstRelease), "node-1")
	tables, _ := filepath.Glob(u.path("swarms", "*", "raft", "log", "wal-meta.db"))
	if err := os.WriteFile(tables[0], []byte("garbage"), 0o600); err != nil {
		t.Fatal(err)
	}
	old := fixture.Hashes(t, u.cfg.Dir)
	err := u.run(func() error { return errors.New("committed") })
	if !errors.Is(err, fault.Corrupt) ||
		!strings.Contains(err.Error(), filepath.Dir(filepath.Dir(tables[0]))) {
		t.Errorf("got %v, want Corrupt with the replica to move away", err)
	}
	now := fixture.Hashes(t, u.cfg.Dir)
	maps.DeleteFunc(now, func(name string, _ [32]byte) bool { return strings.HasPrefix(name, stagedDir+"/") })
	if !maps.Equal(now, old) {
		t.Error("the old files have changed")
	}
}
