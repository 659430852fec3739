package cluster

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/mailstore"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func (n *testNode) permit() Permit {
	return SignPermit(signingKeyOf("admin"), n.c.file.ID, n.cfg.id(), time.Now())
}

func (n *testNode) openBackup(t *testing.T) *Backup {
	t.Helper()
	b, err := n.node.OpenBackup(t.Context(), n.permit())
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// restore reads and closes a backup of c, and starts a cluster from it.
func (c *testCluster) restore(t *testing.T, b *Backup) *testCluster {
	t.Helper()
	defer b.Close()
	restored := prepareCluster(t, 1, 1, func(_ int, cfg *Config) { cfg.ClusterFile, cfg.BootstrapExpect = c.file, 0 })
	n := restored.nodes[0]
	for _, w := range b.Swarms {
		digest := sha256.New()
		if err := RestoreSwarm(n.cfg, w.ID, io.TeeReader(w.State, digest)); err != nil || [32]byte(digest.Sum(nil)) != w.Digest {
			t.Fatalf("swarm %d: got %v, want a state that matches its digest", w.ID, err)
		}
	}
	if err := RestoreDirectory(n.cfg, signingKeyOf("admin"), signingKeyOf("admin"), b.Directory, b.Roster); err != nil {
		t.Fatal(err)
	}
	n.start()
	restored.waitReady()
	return restored
}

// backedUpChunks restores a backup that a node makes, and returns how many chunks of the first photos it has.
func backedUpChunks(t *testing.T, n *testNode, photos int) (chunks int, behind bool) {
	t.Helper()
	b := n.openBackup(t)
	defer b.Close()
	state, err := io.ReadAll(b.Swarms[0].State)
	if err != nil || sha256.Sum256(state) != b.Swarms[0].Digest || int64(len(state)) != b.Swarms[0].Size {
		t.Fatalf("got %d bytes, %v, want %d with their digest", len(state), err, b.Swarms[0].Size)
	}
	cfg := n.cfg
	cfg.Dir = t.TempDir()
	if err := RestoreSwarm(cfg, 1, bytes.NewReader(state)); err != nil {
		t.Fatal(err)
	}
	s, err := mailstore.Open(filepath.Join(cfg.Dir, "swarms", "1", "mail"), mailstore.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	for i := range photos {
		chunks += newPhoto(i).chunksInStore(t, s)
	}
	return chunks, len(b.Behind) > 0
}

func TestBackupNeedsNoSpaceOnTheNodes(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	for _, test := range []struct{ nodes, full int }{{1, 1}, {2, 1}, {2, 2}, {3, 1}, {3, 2}, {3, 3}} {
		t.Run(fmt.Sprintf("%d of %d", test.full, test.nodes), func(t *testing.T) {
			testenv.LongExcept(t, "1_of_1", "1_of_2", "1_of_3")
			t.Parallel()
			testenv.Bubble(t, func(t *testing.T) {
				var filled atomic.Bool
				c := startForPhotos(t, test.nodes, func(i int, cfg *Config) {
					cfg.Disk.FreeBytes = func(string) (free, total uint64, _ error) {
						if i < test.full && filled.Load() {
							return 0, 1000 * mb, nil
						}
						return 900 * mb, 1000 * mb, nil
					}
				})
				uploadPhotos(t, c.nodes[0].node, 0, 1, time.Hour)
				c.snapshot(t)
				uploadPhotos(t, c.nodes[0].node, 1, 2, time.Hour)
				time.Sleep(time.Second)
				filled.Store(true)
				for _, restart := range []bool{false, true} {
					if restart {
						c.nodes[0].crash()
						c.nodes[0].start()
					}
					time.Sleep(20 * time.Second)
					for i, n := range c.nodes {
						if got, behind := backedUpChunks(t, n, 2); got != 2*photoChunks || behind {
							t.Errorf("node %d, restarted %t: got %d chunks and a warning %t", i, restart, got, behind)
						}
					}
				}
			})
		})
	}
}
