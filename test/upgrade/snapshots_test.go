package upgrade

import (
	"bytes"
	"math/rand/v2"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// Nodes of release 0.4 copy their state into snapshots, and need the digest of each. Every node loses its replicas once
// before its upgrade and once after, so that snapshots travel between both releases.
func TestSnapshotsPassBetweenReleases(t *testing.T) {
	testenv.Long(t)
	old, current := build(t, FourthRelease), build(t, "")
	l := newLab(t, old)
	l.pair(old, "sender", current, "recipient")
	sent, saved := filepath.Join(l.dir, "video"), filepath.Join(l.dir, "saved")
	content := make([]byte, 90<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(content)
	if err := os.WriteFile(sent, content, 0o600); err != nil {
		t.Fatal(err)
	}
	l.ok(old, "sessionctl", "-p", "sender", "--timeout", "10m", "send", "recipient", "--file", sent)
	// The few parts of one file can leave a swarm with less than its log keeps.
	for range 2 {
		l.ok(old, "sessionctl", "-p", "sender", "--timeout", "10m", "send", "me", "--file", sent)
	}
	installed := make(map[release]int)
	rebuild := func(r release, n int) {
		l.stop(n, syscall.SIGTERM)
		swarms := filepath.Join(filepath.Dir(l.config(n)), "data", "swarms")
		if err := os.RemoveAll(swarms); err != nil {
			t.Fatal(err)
		}
		l.start(r, n)
		l.ready(r, n)
		time.Sleep(3 * time.Second) // its leaders now remove its former names, which still count as voters
		logs, _ := filepath.Glob(filepath.Join(swarms, "*", "raft", "log"))
		for _, log := range logs {
			// A replica that got the file through its log has several segments.
			if segments, _ := filepath.Glob(filepath.Join(log, "*.wal")); len(segments) == 1 {
				installed[r]++
			}
		}
	}
	for n := 1; n <= 5; n++ {
		rebuild(old, n)
		l.stop(n, syscall.SIGTERM)
		l.start(current, n)
		l.ready(current, n)
		rebuild(current, n)
	}
	for n := 1; n <= 3; n++ { // one of them has a replica, and now all nodes have protocol 5
		rebuild(current, n)
	}
	l.until("status has no problems", func() bool {
		_, _, exit := l.run(current, "swarmd", "status", "--config", l.config(1))
		return exit == 0
	})
	for n := 1; n <= 5; n++ {
		l.ok(current, "swarmd", "check", "disk", "--config", l.config(n))
	}
	if installed[old] < 3 || installed[current] < 4 {
		t.Errorf("got %d snapshots installed by release 0.4 and %d by this release, want at least 3 and 4",
			installed[old], installed[current])
	}
	l.ok(current, "sessionctl", "-p", "recipient", "--timeout", "10m", "attachment", "save-all", "sender", "--out", saved)
	if got, err := os.ReadFile(filepath.Join(saved, "video")); err != nil || !bytes.Equal(got, content) {
		t.Errorf("got %d bytes, %v, want the file", len(got), err)
	}
}
