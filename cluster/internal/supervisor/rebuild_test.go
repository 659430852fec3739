package supervisor

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestDamagedCopiesStayUntilTheReplicaIsWhole(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "1")
	copies := func() []string {
		all, _ := filepath.Glob(dir + ".damaged-*")
		return all
	}
	var newest string
	for i, unfinished := range []bool{false, false, true, true} {
		if err := os.Mkdir(dir, 0o700); err != nil {
			t.Fatal(err)
		}
		aside, err := setAside(dir, unfinished, time.Unix(int64(i), 0))
		if err != nil {
			t.Fatal(err)
		}
		if !unfinished {
			newest = aside
		}
	}
	if got := copies(); len(got) != 3 {
		t.Errorf("got %v, want both replicas and one unfinished rebuild", got)
	}
	if err := pruneAside(dir, 1); err != nil || len(copies()) != 1 || copies()[0] != newest {
		t.Errorf("got %v, %v, want only %s", copies(), err, newest)
	}
}
