package client_test

import (
	"bytes"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// P7: a process that is killed at any write point while it erases leaves no erased seed on its disk.
func TestErasedSeedsAreGoneWhereverTheProcessIsKilled(t *testing.T) {
	testenv.Long(t)
	testenv.NoRace(t)
	alice, _ := create(t, shared(t), "Alice")
	alice.round(t)
	seeds := alice.Seeds()
	alice.stop()
	st := &stage{dir: alice.cfg.Dir}
	later := time.Now().Add(5 * 24 * time.Hour)
	if len(seeds) == 0 || !found(client.Scan(t, st.dir), seeds) {
		t.Fatalf("the oracle is blind: it does not find any of %d seeds that are still needed", len(seeds))
	}
	stride := 1
	if testing.Short() {
		stride = 25
	}
	for n := 0; ; n += stride {
		dir := copyDir(t, st.dir)
		killed := st.spawn(t, dir, n, later)
		if !killed {
			if n == 0 {
				t.Error("the child does not write anything")
			}
			if found(client.Scan(t, dir), seeds) {
				t.Error("a seed is on the disk after its erasure")
			}
			t.Logf("%d writes", n)
			return
		}
		// Whoever wakes next finishes, and then no seed is left: neither as bytes nor under any key in the
		// directory.
		if st.spawn(t, dir, -1, later) {
			t.Fatal("the second child was killed")
		}
		if found(client.Scan(t, dir), seeds) {
			t.Errorf("killed at write %d: a seed is on the disk after the next process erased it", n)
		}
	}
}

// found reports whether any of the seeds is in what can be read.
func found(readable [][]byte, seeds map[client.DayKey][32]byte) bool {
	for _, b := range readable {
		for _, seed := range seeds {
			if bytes.Contains(b, seed[:]) {
				return true
			}
		}
	}
	return false
}
