package cluster

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// These tests have more mail than consensus digests at each snapshot.
const largeState = 6

func TestFollowerWritesOnlyTheFilesThatItMissed(t *testing.T) {
	testenv.Extended(t)
	testenv.Bubble(t, func(t *testing.T) {
		c := startForPhotos(t, 3, nil)
		replicas := c.replicasOf(newMailbox("any"))
		leader, third, behind := replicas[0].node, replicas[1].node, replicas[2]
		uploadPhotos(t, leader, 0, largeState, time.Hour)
		c.snapshot(t)
		behind.crash()
		uploadPhotos(t, leader, largeState, largeState+1, time.Hour)
		c.snapshot(t)
		time.Sleep(20 * time.Second) // the others compare their logs
		read, _ := transferred(t, func() { time.Sleep(20 * time.Second) })
		if read > largeState*photoBytes/2 || third.swarms.Replica(1).Raft().Snapshot().HasDigest() {
			t.Errorf("got %d bytes read for a follower that is down, want no snapshot read", read)
		}
		_, written := transferred(t, func() {
			behind.start()
			c.waitReady()
		})
		if missing := missingChunks(t, behind.node, 0, largeState+1); missing > 0 || written > 2*photoBytes {
			t.Errorf("got %d chunks missing after %d bytes were written, want none after one photo", missing, written)
		}
		got, want := behind.node.swarms.Replica(1).Raft().Snapshot(), third.swarms.Replica(1).Raft().Snapshot()
		if got != want || !got.HasDigest() {
			t.Errorf("got snapshot %+v, want %+v with a digest", got, want)
		}
		if problems := leader.Status(t.Context()).Problems; len(problems) > 0 {
			t.Errorf("got problems %v", problems)
		}
	})
}

// An installation makes its files durable in this order. The power fails after each kind.
func TestPowerCutWhileASnapshotIsInstalled(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	steps := []string{"mail/segments/*", "mail/outlines/*", "raft/snapshots/*", "mail/mailboxes.db"}
	for last := range steps {
		t.Run(fmt.Sprint(last), func(t *testing.T) {
			testenv.LongExcept(t, "2")
			t.Parallel()
			testenv.Bubble(t, func(t *testing.T) {
				c := startForPhotos(t, 3, nil)
				replicas := c.replicasOf(newMailbox("any"))
				leader, behind := replicas[0].node, replicas[2]
				uploadPhotos(t, leader, 0, 1, time.Hour)
				c.snapshot(t)
				behind.crash()
				dir, cut := filepath.Join(behind.cfg.Dir, "swarms", "1"), filepath.Join(t.TempDir(), "cut")
				err := os.CopyFS(cut, os.DirFS(dir))
				uploadPhotos(t, leader, 1, 2, time.Hour)
				c.snapshot(t)
				behind.start()
				c.waitReady()
				behind.crash()
				for _, pattern := range steps[:last+1] {
					names, _ := fs.Glob(os.DirFS(dir), pattern)
					for _, name := range names {
						err = errors.Join(err, os.Rename(filepath.Join(dir, name), filepath.Join(cut, name)))
					}
				}
				if err := errors.Join(err, os.RemoveAll(dir), os.Rename(cut, dir)); err != nil {
					t.Fatal(err)
				}
				behind.start()
				c.waitReady()
				if k, _ := behind.node.sup.Meta().Get(1); k.Times > 0 || missingChunks(t, behind.node, 0, 2) > 0 {
					t.Errorf("got %d rebuilds and %d chunks missing", k.Times, missingChunks(t, behind.node, 0, 2))
				}
				c.snapshot(t)
				time.Sleep(time.Second)
				if got := testenv.DiskUsage(filepath.Join(dir, "mail", "segments")); got > 2*photoBytes*11/10 {
					t.Errorf("got %d bytes of segments, want those of two photos", got)
				}
			})
		})
	}
}

// The transfer takes longer than the log needs to call for the next snapshot.
func TestFollowerCatchesUpWhileFilesArrive(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c := startForPhotos(t, 3, nil)
		replicas := c.replicasOf(newMailbox("any"))
		leader, behind := replicas[0].node, replicas[2]
		behind.crash()
		const had = 150
		uploadPhotos(t, leader, 0, had, 10*time.Hour)
		c.snapshot(t)
		c.network.Shape(memnet.Quality{Delay: time.Millisecond, Rate: 3 * mb}, fmt.Sprint(slices.Index(c.nodes, behind)))
		behind.start()
		next := had
		for ; behind.node.Ready() != nil; next++ {
			if next == 3*had {
				t.Fatal("the follower never catches up")
			}
			uploadPhotos(t, leader, next, next+1, 10*time.Hour)
			time.Sleep(time.Second)
		}
		if next < had+40 {
			t.Errorf("only %d MB arrived during the transfer: the test missed its case", next-had)
		}
		time.Sleep(time.Minute)
		if missing := missingChunks(t, behind.node, 0, next); missing > 0 {
			t.Errorf("%d chunks are missing", missing)
		}
	})
}

func TestReplicaWithADamagedLogIsRebuiltInPlace(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c := startForPhotos(t, 3, nil)
		replicas := c.replicasOf(newMailbox("any"))
		leader, hurt := replicas[0].node, replicas[2]
		uploadPhotos(t, leader, 0, largeState, 24*time.Hour)
		uploadPhotos(t, leader, largeState, largeState+1, 10*24*time.Hour) // in a segment of its own
		c.snapshot(t)
		before := testenv.DiskUsage(hurt.cfg.Dir)
		flipMiddle(t, hurt.mailFiles(t, "segments/*")[1])
		hurt.crash()
		if err := os.Truncate(hurt.mailFiles(t, "../raft/log/wal-meta.db")[0], 10); err != nil {
			t.Fatal(err)
		}
		hurt.start()
		await(t, "the replica to vote again", func() bool {
			k, _ := hurt.node.sup.Meta().Get(1)
			return k.Times == 1 && k.Voter
		})
		c.waitReady()
		if missing := missingChunks(t, hurt.node, 0, largeState+1); missing > 0 {
			t.Errorf("%d chunks are missing", missing)
		}
		// The new replica has a log segment and a tree of its own.
		if grown := testenv.DiskUsage(hurt.cfg.Dir) - before; grown > 5*mb {
			t.Errorf("the disk has %d bytes more, want the intact files shared with the damaged copy", grown)
		}
	})
}

func TestSingleNodeSurvivesDamageToAnyFileOfItsStore(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	remove := func(t *testing.T, path string) {
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
	}
	blocks := func(t *testing.T, path string) { spoilAt(t, path, 1000) }
	for name, test := range map[string]struct {
		pattern string
		harm    func(*testing.T, string)
		lost    int
	}{
		"a bit of an old file":    {"segments/*1.seg", flipMiddle, 0},
		"blocks of an old file":   {"segments/*1.seg", blocks, 4},
		"blocks of a recent file": {"segments/*2.seg", blocks, 0},
		"a bit of a recent file":  {"segments/*2.seg", flipMiddle, 0},
		"the tree":                {"mailboxes.db", harm, 0},
		"no tree":                 {"mailboxes.db", remove, 0},
		"the outline":             {"outlines/*", flipMiddle, 0},
		"no outline":              {"outlines/*", remove, 0},
		"no segment of old files": {"segments/*1.seg", remove, largeState * photoChunks},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			testenv.Bubble(t, func(t *testing.T) {
				c := startForPhotos(t, 1, nil)
				n, m := c.nodes[0], newMailbox("alice")
				m.genesis(t, n.node)
				m.send(t, n.node, 0)
				uploadPhotos(t, n.node, 0, largeState, 24*time.Hour)
				c.snapshot(t)
				uploadPhotos(t, n.node, largeState, largeState+1, 10*24*time.Hour)
				if err := n.leave(); err != nil {
					t.Fatal(err)
				}
				test.harm(t, n.mailFiles(t, test.pattern)[0])
				check := func() (damage string) {
					if err := n.node.CheckDisk(t.Context(), func(c Checked) { damage += c.Damage }); err != nil {
						t.Fatal(err)
					}
					time.Sleep(5 * time.Second)
					return damage
				}
				n.start()
				if name == "no segment of old files" {
					n.acceptLoss(t, "missing: 0000000001.seg")
				}
				c.waitReady()
				check()
				if damage := check(); damage != "" {
					t.Errorf("after the repair: got %s", damage)
				}
				if got := hasProblem(t, n.node, fmt.Sprintf("(parts of files or history backups: %d)", test.lost)); got != (test.lost > 0) ||
					got != hasProblem(t, n.node, "were lost") {
					t.Errorf("status reports a loss: got %t, want %t", got, test.lost > 0)
				}
				// The snapshot is whole again: it replaces the tree.
				n.crash()
				remove(t, n.mailFiles(t, "mailboxes.db")[0])
				n.start()
				c.waitReady()
				c.holds(t, m, 1)
				if missing := missingChunks(t, n.node, 0, largeState+1); missing != test.lost {
					t.Errorf("got %d chunks missing, want %d", missing, test.lost)
				}
			})
		})
	}
}

// The tree is restored from the outline, so a damaged outline cannot wait for the weekly check.
func TestStartReplacesADamagedOutline(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c := startForPhotos(t, 1, nil)
		n := c.nodes[0]
		uploadPhotos(t, n.node, 0, largeState, 24*time.Hour)
		c.snapshot(t)
		for _, damage := range []struct {
			pattern string
			do      func(*testing.T, string)
		}{{"outlines/*", flipMiddle}, {"mailboxes.db", harm}} {
			n.crash()
			damage.do(t, n.mailFiles(t, damage.pattern)[0])
			n.start()
			c.waitReady()
			time.Sleep(time.Minute)
		}
		if missing := missingChunks(t, n.node, 0, largeState); missing > 0 {
			t.Errorf("%d chunks are missing", missing)
		}
	})
}

func TestBackupOfManyFilesOutlastsThem(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	for _, where := range []string{"leader", "follower", "another node"} {
		t.Run(where, func(t *testing.T) {
			testenv.LongExcept(t, "another_node")
			t.Parallel()
			testenv.Bubble(t, func(t *testing.T) {
				c := startForPhotos(t, 3, func(_ int, cfg *Config) { cfg.Replication = 2 })
				replicas := c.replicasOf(newMailbox("any"))
				uploadPhotos(t, replicas[0].node, 0, largeState, time.Minute)
				at := map[string]*testNode{"leader": replicas[0], "follower": replicas[1]}[where]
				for _, n := range c.nodes {
					if at == nil && n.node.swarms.Replica(1) == nil {
						at = n
					}
				}
				b, err := at.node.OpenBackup(t.Context(), SignPermit(signingKeyOf("admin"), c.file.ID, at.cfg.id(), time.Now()))
				if err != nil {
					t.Fatal(err)
				}
				defer b.Close()
				time.Sleep(2 * time.Minute)
				c.snapshot(t)
				state, err := io.ReadAll(b.Swarms[0].State)
				if err != nil || sha256.Sum256(state) != b.Swarms[0].Digest || int64(len(state)) != b.Swarms[0].Size {
					t.Fatalf("got %d bytes, %v, want %d with their digest", len(state), err, b.Swarms[0].Size)
				}
				cfg := at.cfg
				cfg.Dir = t.TempDir()
				if err := errors.Join(RestoreSwarm(cfg, 1, bytes.NewReader(state)), CheckDir(t.Context(), cfg.Dir,
					func(c Checked) {
						if c.Damage != "" {
							t.Errorf("%s: %s", c.Part, c.Damage)
						}
					})); err != nil {
					t.Fatal(err)
				}
				got := testenv.DiskUsage(filepath.Join(cfg.Dir, "swarms", "1", "mail", "segments"))
				if want := int64(largeState * photoBytes); got < want || got > want*11/10 {
					t.Errorf("got %d bytes of restored files, want %d", got, want)
				}
			})
		})
	}
}

// copySnapshots stops a node, and gives it two snapshots of swarm 1 as release 0.4 wrote them: whole copies.
func (n *testNode) copySnapshots(t *testing.T) {
	t.Helper()
	dir := filepath.Join(n.cfg.Dir, "swarms", "1", "raft", "snapshots")
	copies := make(map[string][]byte)
	for range 2 {
		n.c.snapshot(t)
		sum, r, err := n.node.swarms.Replica(1).Raft().OpenSnapshot(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		path := filepath.Join(dir, fmt.Sprintf("%020d-%020d.snap", sum.Index, sum.Term))
		b, err := os.ReadFile(path)
		state, readErr := io.ReadAll(r)
		if err := errors.Join(err, readErr, r.Close()); err != nil {
			t.Fatal(err)
		}
		version := len("starling/v1/snapshot") + 1 // then the length of a header
		b[version] = 1
		b = append(b[:version+4+int(b[version+2])<<8+int(b[version+3])], state...)
		digest := sha256.Sum256(b)
		copies[path] = append(b, digest[:]...)
	}
	err := errors.Join(n.leave(), os.RemoveAll(filepath.Dir(n.mailFiles(t, "outlines/*")[0])))
	for path, b := range copies {
		err = errors.Join(err, os.WriteFile(path, b, 0o600))
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestUpgradeFreesADiskThatSnapshotsHaveFilled(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c := startForPhotos(t, 1, nil)
		n := c.nodes[0]
		const photos = 20
		uploadPhotos(t, n.node, 0, photos/2, time.Minute)
		uploadPhotos(t, n.node, photos/2, photos, 24*time.Hour)
		n.copySnapshots(t)
		if err := os.Remove(filepath.Join(n.cfg.Dir, "reserve")); err != nil {
			t.Fatal(err)
		}
		n.cfg.Disk.FreeBytes = diskOf(testenv.DiskUsage(n.cfg.Dir)) // not a byte is left
		time.Sleep(time.Hour)
		n.start()
		c.waitReady()
		time.Sleep(time.Minute)
		uploadPhotos(t, n.node, photos, photos+1, time.Hour)
		// The new snapshot replaces the tree.
		n.crash()
		harm(t, n.mailFiles(t, "mailboxes.db")[0])
		n.start()
		c.waitReady()
		if missing := missingChunks(t, n.node, photos/2, photos+1); missing > 0 {
			t.Errorf("%d chunks are missing", missing)
		}
	})
}
