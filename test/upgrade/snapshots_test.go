package upgrade

import (
	"bytes"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/starling-swarm/starling/internal/testenv"
)

// Nodes of a7eee73 copy their state into snapshots, and need the digest of each. Every node loses its replicas once
// before its upgrade and once after, so that snapshots travel between both releases.
func TestSnapshotsPassBetweenReleases(t *testing.T) {
	testenv.Long(t)
	old, current := build(t, FourthRelease), build(t, "")
	l := newLab(t, old)
	l.pair(old, "sender", current, "recipient")
	sent, saved := filepath.Join(l.dir, "video"), filepath.Join(l.dir, "saved")
	content := make([]byte, 90<<20) // more than the logs of both swarms keep
	_, _ = rand.NewChaCha8([32]byte{}).Read(content)
	if err := os.WriteFile(sent, content, 0o600); err != nil {
		t.Fatal(err)
	}
	l.ok(old, "sessionctl", "-p", "sender", "--timeout", "10m", "send", "recipient", "--file", sent)
	rebuild := func(r release, n int) {
		l.stop(n, syscall.SIGTERM)
		if err := os.RemoveAll(filepath.Join(filepath.Dir(l.config(n)), "data", "swarms")); err != nil {
			t.Fatal(err)
		}
		l.start(r, n)
		l.ready(r, n)
	}
	for n := 1; n <= 5; n++ {
		rebuild(old, n)
		l.stop(n, syscall.SIGTERM)
		l.start(current, n)
		l.ready(current, n)
		rebuild(current, n)
	}
	l.until("status has no problems", func() bool {
		_, _, exit := l.run(current, "swarmd", "status", "--config", l.config(1))
		return exit == 0
	})
	rebuilt := 0
	for n := 1; n <= 5; n++ {
		log, _ := os.ReadFile(l.config(n) + ".log")
		rebuilt += strings.Count(string(log), "replica has recovered")
		l.ok(current, "swarmd", "check", "disk", "--config", l.config(n))
	}
	if rebuilt < 12 {
		t.Errorf("got %d replicas rebuilt, want each of 6 twice", rebuilt)
	}
	l.ok(current, "sessionctl", "-p", "recipient", "--timeout", "10m", "attachment", "save-all", "sender", "--out", saved)
	if got, err := os.ReadFile(filepath.Join(saved, "video")); err != nil || !bytes.Equal(got, content) {
		t.Errorf("got %d bytes, %v, want the file", len(got), err)
	}
}
