package scratch

import (
	"errors"
	"os"
	"path/filepath"
	"sync"
	"testing"
)

func useTempDir(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("TMPDIR", dir)
	t.Setenv("TMP", dir) // for Windows
}

func TestSweepTakesNoDirectoryThatIsBeingMade(t *testing.T) {
	useTempDir(t)
	var makers sync.WaitGroup
	for range 4 {
		makers.Go(func() {
			for range 20 {
				d, err := Make("dev")
				if err == nil {
					err = errors.Join(os.WriteFile(filepath.Join(d.Path, "log"), nil, 0o600), d.Remove())
				}
				if err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	makers.Wait()
}

func TestDirectoriesOfTheDeadAreRemoved(t *testing.T) {
	useTempDir(t)
	mine, err := Make("dev")
	if err != nil {
		t.Fatal(err)
	}
	dead, err := Make("dev")
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dead.Path, "log"), make([]byte, 100), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := dead.lock.Close(); err != nil { // as the end of its process would
		t.Fatal(err)
	}
	next, err := Make("demo")
	if err != nil {
		t.Fatal(err)
	}
	for d, want := range map[*Dir]bool{mine: true, dead: false, next: true} {
		if _, err := os.Stat(d.Path); (err == nil) != want {
			t.Errorf("%s: got %v, want it there: %v", filepath.Base(d.Path), err, want)
		}
	}
	for _, d := range []*Dir{mine, next} {
		if err := d.Remove(); err != nil {
			t.Error(err)
		}
	}
	if left, err := os.ReadDir(os.TempDir()); err != nil || len(left) > 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
}
