package circuit

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/ident"
)

// TestDamagedStateIsFetchedAgain flips every bit of the file.
func TestDamagedStateIsFetchedAgain(t *testing.T) {
	dir, cluster := t.TempDir(), ident.ClusterID{7}
	s, err := openState(dir, cluster)
	if err != nil {
		t.Fatal(err)
	}
	if err := s.update(func(k *savedState) bool { k.Version = 12; return true }); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(dir, stateName)
	whole, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for at := range 8 * len(whole) {
		damaged := bytes.Clone(whole)
		damaged[at/8] ^= 1 << (at % 8)
		if err := os.WriteFile(path, damaged, 0o600); err != nil {
			t.Fatal(err)
		}
		if s, err := openState(dir, cluster); err != nil || s.seen(new(directory.ClusterFile)) != 0 {
			t.Errorf("bit %d: got version %d, %v, want a new file", at, s.seen(new(directory.ClusterFile)), err)
		}
	}
	if err := os.WriteFile(path, whole[:bytes.IndexByte(whole, '\n')], 0o600); err != nil {
		t.Fatal(err)
	}
	if s, err := openState(dir, cluster); err != nil || s.seen(new(directory.ClusterFile)) != 12 {
		t.Errorf("file of an earlier version: got version %d, %v, want 12", s.seen(new(directory.ClusterFile)), err)
	}
}

func FuzzDecodeKept(f *testing.F) {
	b, _ := (&savedState{V: stateVersion, Version: 3}).encode()
	f.Add(b)
	f.Fuzz(func(_ *testing.T, b []byte) { decodeState(b) })
}
