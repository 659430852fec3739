package dirservice

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/starling-swarm/starling/cluster/internal/consensus"
	"github.com/starling-swarm/starling/cluster/internal/dirstate"
	"github.com/starling-swarm/starling/cluster/internal/dirview"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/test/upgrade"
)

// A node rebuilds the directory's state at each start. If the rules by which a release applied its log change, the result
// lists swarms on nodes that do not have their mail.
func TestLogsOfReleasesReplayToTheDirectoryThatTheySigned(t *testing.T) {
	testenv.Extended(t)
	for _, name := range upgrade.FoundingFixtures() {
		t.Run(filepath.Base(name), func(t *testing.T) {
			logs, err := filepath.Glob(filepath.Join(upgrade.Unpack(t, name), "cluster", "node-*", "data", "directory"))
			if err != nil || len(logs) < 3 {
				t.Fatalf("got the directory's replicas %q, %v, want at least 3", logs, err)
			}
			for _, dir := range logs {
				checkReplay(t, dir)
			}
		})
	}
}

// checkReplay compares the replayed log in dir with the newest directory that its node has stored.
func checkReplay(t *testing.T, dir string) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	if snapshots, _ := os.ReadDir(filepath.Join(dir, "snapshots")); len(snapshots) > 0 {
		t.Fatalf("%s has a snapshot, so its log is not replayed from the founding", dir)
	}
	text, err := os.ReadFile(filepath.Join(dir, "..", "..", "cluster.json"))
	must(err)
	file, err := directory.ParseClusterFile(text)
	must(err)
	stored, err := dirview.Read(filepath.Join(dir, "..", "directory.bin"))
	must(err)
	want, err := stored.Decode()
	must(err)

	fsm := newDirFSM(file, 0, func(dirstate.Command) {})
	_, err = consensus.ReplayLog(consensus.Config{Dir: dir, FSM: fsm, Logger: slog.New(slog.DiscardHandler)}, true)
	must(err)
	replayed := fsm.state.Signed()
	if replayed == nil {
		t.Fatalf("%s: the log's signatures fit no replayed version", dir)
	}
	got, err := replayed.Decode()
	must(err)

	if got.Version != want.Version || fsm.state.Version() != want.Version {
		t.Errorf("%s: got version %d, and %d with signatures, want %d", dir, fsm.state.Version(), got.Version, want.Version)
	}
	sameSwarm := func(a, b directory.Swarm) bool { return a.ID == b.ID && slices.Equal(a.Replicas, b.Replicas) }
	if !slices.EqualFunc(got.Swarms, want.Swarms, sameSwarm) {
		t.Errorf("%s: got the swarms %v, want %v", dir, got.Swarms, want.Swarms)
	}
	if !bytes.Equal(replayed.Body, stored.Body) || !bytes.Equal(replayed.Annex, stored.Annex) {
		t.Errorf("%s: got the directory %+v, want %+v", dir, got, want)
	}

	roster, err := os.ReadFile(filepath.Join(dir, "..", "roster.bin"))
	must(err)
	if r := fsm.state.Roster(); r == nil || !bytes.Contains(roster, r.Encode()) {
		t.Errorf("%s: got the roster %+v, want the stored one", dir, r)
	}
}
