package cluster

import (
	"errors"
	"flag"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

var photosMB = flag.Int("photos", 2000, "megabytes of files in TestCostOfANodeWithManyFiles")

// cost is what files cost a single node, in bytes.
type cost struct {
	data    int64
	written int64 // from the first upload until all have expired, without idle
	idle    int64 // written in an idle day
	disk    int64 // an hour after the uploads
	early   int64 // read until it is ready, after a kill just after a snapshot
	late    int64 // the same just before the next snapshot
	log     int64 // files stored between those kills
	left    int64 // on disk an hour after all have expired
}

// measureCost stores files on one node, which is idle for a time, and lets them expire.
func measureCost(t *testing.T, photos int, idle time.Duration, change func(int, *Config)) (c cost) {
	cluster := startForPhotos(t, 1, change)
	n := cluster.nodes[0]
	life := idle + 2*time.Hour
	_, c.written = transferred(t, func() {
		first := photos - max(photos/100, 32)
		uploadPhotos(t, n.node, 0, first, life)
		cluster.snapshot(t)
		c.early = readAtRestart(t, cluster)
		more := photosBeforeSnapshot(t, n)
		snapshot := n.node.swarms.Replica(1).Raft().Snapshot()
		uploadPhotos(t, n.node, first, first+more, life)
		c.late = readAtRestart(t, cluster)
		if n.node.swarms.Replica(1).Raft().Snapshot().Index != snapshot.Index {
			t.Errorf("got a snapshot within %d photos, want none", more)
		}
		c.data, c.log = int64(first+more)*photoBytes, int64(more)*photoBytes
	})
	expiry := time.Now().Add(life)
	_, written := transferred(t, func() { time.Sleep(time.Hour) })
	c.written += written
	c.disk = testenv.DiskUsage(n.cfg.Dir)
	_, written = transferred(t, func() { time.Sleep(idle) })
	c.idle = written * int64(24*time.Hour/idle)
	if missing := missingChunks(t, n.node, 0, min(photos, 50)); missing > 0 {
		t.Errorf("%d chunks are missing", missing)
	}
	_, written = transferred(t, func() { time.Sleep(time.Until(expiry) + time.Hour) })
	c.written += written
	c.left = testenv.DiskUsage(n.cfg.Dir)
	t.Logf("%d MB of files: %.2f bytes written per byte, %.1f MB in an idle day, %d MB of disk, "+
		"%d to %d MB read at a restart with up to %d MB of log, %d MB of disk after expiry",
		c.data/mb, float64(c.written)/float64(c.data), float64(c.idle)/mb, c.disk/mb,
		c.early/mb, c.late/mb, c.log/mb, c.left/mb)
	return c
}

// readAtRestart kills a single node, and returns the bytes that it reads to start again.
func readAtRestart(t *testing.T, c *testCluster) int64 {
	c.nodes[0].crash()
	read, _ := transferred(t, func() {
		c.nodes[0].start()
		c.waitReady()
		time.Sleep(time.Second) // for what it would read in the background
	})
	return read
}

// photosBeforeSnapshot returns a little less than the number of photos from one snapshot to the next.
func photosBeforeSnapshot(t *testing.T, n *testNode) int {
	outline, err := os.Stat(n.mailFiles(t, "outlines/*")[0])
	if err != nil {
		t.Fatal(err)
	}
	return int(max(32<<20, 3*outline.Size()) * 97 / 100 / photoBytes)
}

// check compares a cost with the limits, given what a node without mail may use and read.
func (c cost) check(t *testing.T, fixedDisk, restart int64) {
	t.Helper()
	for _, limit := range []struct {
		what      string
		got, want int64
	}{
		{"written over the files' life", c.written, 3 * c.data},
		{"written in an idle day", c.idle, 50 * mb},
		{"disk", c.disk, c.data*13/10 + fixedDisk},
		{"read at a restart after a snapshot", c.early, restart},
		// The log is verified, scanned by Raft and then applied, and raft-wal reads ahead.
		{"read at a restart before a snapshot", c.late, restart + c.log*4},
		{"disk after expiry", c.left, fixedDisk},
	} {
		if limit.got > limit.want {
			t.Errorf("%s: got %d MB, want at most %d", limit.what, limit.got/mb, limit.want/mb)
		}
	}
}

func TestCostOfANodeFollowsWhatIsWritten(t *testing.T) {
	testenv.Extended(t)
	testenv.Bubble(t, func(t *testing.T) {
		// The restart reads 20 MiB of segments, and the preallocated logs.
		measureCost(t, 72, 2*time.Hour, nil).check(t, 25*mb, 36*mb)
	})
}

// The figures of docs/reference/benchmarks.md, with the default sizes of the logs.
func TestCostOfANodeWithManyFiles(t *testing.T) {
	testenv.Long(t)
	testenv.NoRace(t)
	t.Setenv("TMPDIR", "") // too much for memory
	defer logPeakMemory(t)
	testenv.Bubble(t, func(t *testing.T) {
		c := measureCost(t, *photosMB, 24*time.Hour, func(_ int, cfg *Config) { cfg.WALSegmentBytes, cfg.retainBytes = 0, 0 })
		// The reserve and the preallocated logs take up to 270 MB. The index never shrinks, and a restart reads it.
		index := max(c.data-2000*mb, 0) / 100
		c.check(t, 300*mb+index, 300*mb+index)
		if c.disk > c.data*13/10+200*mb && c.data >= 1000*mb {
			t.Errorf("got %d MB of disk, want 1.3 times the data and 200 MB", c.disk/mb)
		}
	})
}

func logPeakMemory(t *testing.T) {
	status, _ := os.ReadFile("/proc/self/status")
	for line := range strings.Lines(string(status)) {
		if size, ok := strings.CutPrefix(line, "VmHWM:"); ok {
			t.Log("peak memory of the process:", strings.TrimSpace(size))
		}
	}
}

// fillsItsDisk stores files until they are refused, deletes some by expiry, and stores as many again.
func fillsItsDisk(t *testing.T, size int64, segment int) {
	c := startForPhotos(t, 1, func(_ int, cfg *Config) {
		cfg.Disk.FreeBytes, cfg.WALSegmentBytes, cfg.retainBytes = diskOf(size), segment, 0
	})
	n, m, next := c.nodes[0].node, newMailbox("alice"), 0
	m.genesis(t, n)
	fill := func() (stored int64) {
		for ; ; stored += photoBytes {
			time.Sleep(100 * time.Millisecond)
			next++
			life := 10 * time.Hour
			if next%3 == 0 { // in the same segments as the others
				life = 2 * time.Hour
			}
			err := newPhoto(next).upload(t, n, life)
			if errors.Is(err, fault.Limited) {
				return stored
			}
			if err != nil {
				t.Fatal(err)
			}
		}
	}
	first := fill()
	time.Sleep(time.Minute)
	first += fill()
	t.Logf("files fill %d %% of the disk", 100*first/size)
	if first < size*7/10 {
		t.Errorf("got %d MB of files on a disk of %d, want 70 %%", first/mb, size/mb)
	}
	m.send(t, n, 0)
	time.Sleep(3 * time.Hour)
	if again := fill(); again < first/4 {
		t.Errorf("got space for %d MB an hour after %d MB have expired", again/mb, first/3/mb)
	}
}

func TestFilesFillMostOfADiskAndMakeRoomAgain(t *testing.T) {
	testenv.Long(t)
	testenv.NoRace(t)
	t.Setenv("TMPDIR", "") // too much for memory
	testenv.Bubble(t, func(t *testing.T) { fillsItsDisk(t, 5000*mb, 0) })
}

func TestDeletedFilesMakeRoomOnATightDisk(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		// Files are refused once less than 30 MB are left besides the reserve of 10.
		c := startForPhotos(t, 1, func(_ int, cfg *Config) { cfg.Disk.FreeBytes = diskOf(100 * mb) })
		n, stored := c.nodes[0].node, 0
		for newPhoto(stored).upload(t, n, time.Minute) == nil {
			stored++
			time.Sleep(time.Second)
		}
		if stored < 35 {
			t.Errorf("got %d MB of files stored, want 35", stored)
		}
		time.Sleep(2 * time.Minute)
		for i := range stored * 3 / 4 {
			err := newPhoto(1000+i).upload(t, n, time.Hour)
			if errors.Is(err, fault.Limited) {
				// A flush copies a quarter of this disk from the log, at a random point. If that makes the disk
				// tight, the node must have trimmed the log by its next measurement.
				time.Sleep(2 * measureEvery)
				err = newPhoto(2000+i).upload(t, n, time.Hour)
			}
			if err != nil {
				t.Fatalf("photo %d after %d have expired: %v", i, stored, err)
			}
			time.Sleep(time.Second)
		}
	})
}
