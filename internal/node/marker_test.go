package node

import (
	"bytes"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/internal/directory"
)

func TestMarkerElsewhereStillRevealsLostData(t *testing.T) {
	dir := t.TempDir()
	in := func(path string) string { return filepath.Join(dir, path) }
	var log bytes.Buffer
	n := &Node{file: new(directory.ClusterFile), log: slog.New(slog.NewTextHandler(&log, nil))}
	n.cfg.IdentityFile = in("unwritable/node.key") // root could write to a directory that exists
	open := func(data, marker string) (lost bool, err error) {
		log.Reset()
		n.cfg.DataDir, n.cfg.MarkerFile = in(data), marker
		d, err := n.openData()
		if err == nil {
			d.close()
		}
		return strings.Contains(log.String(), "has run before"), err
	}
	if err := errors.Join(os.Symlink(in("a"), in("link")), os.WriteFile(in("key"), make([]byte, 64), 0o600)); err != nil {
		t.Fatal(err)
	}
	for _, marker := range []string{"", in("a/ran"), in("link/ran"), in("unmounted/ran"), in("key"), dir} {
		if _, err := open("a", marker); !errors.Is(err, ErrMarker) {
			t.Errorf("marker %q: got %v, want ErrMarker", marker, err)
		}
	}
	want := func(what, data, marker string, wantLost bool) {
		if lost, err := open(data, marker); err != nil || lost != wantLost {
			t.Errorf("%s: got lost %t, %v, want %t", what, lost, err, wantLost)
		}
	}
	want("first start", "a", in("ran"), false)
	want("empty data", "b", in("ran"), true)
	want("moved marker", "a", in("moved"), false)
	want("empty data after the move", "c", in("moved"), true)
	n.cfg.IdentityFile = in("node.key")
	want("default place", "d", "", false)
	want("empty data and a new place at once", "e", in("new"), true)
}
