package circuit

import (
	"testing"

	"github.com/starling-swarm/starling/internal/directory"
)

func TestUnreadableCachedDirectoryIsDroppedButItsVersionStillCounts(t *testing.T) {
	cfg := Config{Cluster: &directory.ClusterFile{}, Dir: t.TempDir()}
	s, err := openState(cfg.Dir, cfg.Cluster.ID)
	if err == nil {
		err = s.update(func(k *savedState) bool {
			k.Version, k.Directory = 12,
				[]byte("unknown format")
			return true
		})
	}
	if err != nil {
		t.Fatal(err)
	}
	n, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	if n.Directory() != nil || n.state.seen(n.cfg.Cluster) != 12 {
		t.Errorf("got directory %v and version %d, want none and 12", n.Directory(), n.state.seen(n.cfg.Cluster))
	}
}
