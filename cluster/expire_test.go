package cluster

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/consensus/liar"
	"github.com/starling-swarm/starling/cluster/internal/dirstate"
	"github.com/starling-swarm/starling/cluster/internal/disk"
	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/internal/unixms"
)

// expireAll deletes all files so far through node n, and returns the bytes and the swarms that were skipped.
func (c *testCluster) expireAll(t *testing.T, n *Node, dryRun bool) (bytes uint64, skipped []ident.SwarmID) {
	t.Helper()
	time.Sleep(time.Millisecond)
	e := FileExpiry{Until: time.Now(), DryRun: dryRun}
	for cursor := []byte{}; cursor != nil; {
		b, err := n.ExpireFiles(t.Context(), e.Sign(signingKeyOf("admin"), c.file.ID, time.Now()), cursor)
		if err != nil {
			t.Fatal(err)
		}
		if b.Skipped != "" {
			skipped = append(skipped, b.Swarm)
		}
		bytes += b.Bytes
		cursor = b.Next
	}
	return bytes, skipped
}

const storedPhotoBytes = photoBytes + photoChunks*statemachine.EntryOverhead

func TestExpiryMakesRoomOnAFullDisk(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		var size atomic.Int64
		size.Store(90 * mb)
		c := startForPhotos(t, 1, func(_ int, cfg *Config) {
			cfg.Disk.FreeBytes = func(dir string) (uint64, uint64, error) { return diskOf(size.Load())(dir) }
		})
		n := c.nodes[0].node
		for from := 0; from < 40; from += 10 { // the disk has no room for a second copy of all in the log
			uploadPhotos(t, n, from, from+10, time.Hour)
			c.snapshot(t)
		}
		size.Store(testenv.DiskUsage(c.nodes[0].cfg.Dir))
		time.Sleep(10 * time.Second)
		if err := newPhoto(40).upload(t, n, time.Hour); !errors.Is(err, fault.Limited) || n.disk.Room().Level != disk.Spent {
			t.Fatalf("got %v with %v: the test missed its case", err, n.disk.Room())
		}
		if got, skipped := c.expireAll(t, n, false); got != 40*storedPhotoBytes {
			t.Fatalf("got %d bytes without swarms %v, want 40 photos", got, skipped)
		}
		time.Sleep(10 * time.Second)
		uploadPhotos(t, n, 40, 44, time.Hour)
	})
}

func TestExpiryReturnsTheSpaceAtOnce(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c := startForPhotos(t, 1, nil)
		n := c.nodes[0]
		uploadPhotos(t, n.node, 0, 30, time.Hour) // enough for their deletion to start a flush
		c.snapshot(t)
		c.expireAll(t, n.node, false)
		time.Sleep(5 * time.Second)
		if got := testenv.DiskUsage(filepath.Join(n.cfg.Dir, "swarms", "1", "mail", "segments")); got > mb {
			t.Errorf("got %d bytes of segments, want none", got)
		}
	})
}

func TestExpiryFollowsMovingSlotsAndReportsSwarmsWithoutALeader(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c := startForPhotos(t, 3, func(_ int, cfg *Config) { cfg.Swarms = 2 })
		n := c.nodes[0].node
		c.uploadToFirstSlots(t, 3)
		for _, node := range c.nodes {
			node.faults.SetDelay(20*time.Millisecond, 0)
		}
		arrived := c.moveFirstSlots(t, 63)
		for d, _ := n.Directory(); d.Moving == nil || !d.Moving.Frozen; d, _ = n.Directory() {
			if arrived(d) {
				t.Fatal("the test missed the freeze")
			}
			time.Sleep(5 * time.Millisecond)
		}
		if got, skipped := c.expireAll(t, n, false); got != 3*storedPhotoBytes || skipped != nil {
			t.Errorf("got %d bytes without swarms %v, want 3 photos", got, skipped)
		}
		await(t, "the slots to arrive", func() bool { d, _ := n.Directory(); return arrived(d) })
		if got, skipped := c.expireAll(t, n, true); got != 0 || skipped != nil {
			t.Errorf("after the move: got %d bytes without swarms %v, want nothing", got, skipped)
		}
		c.nodes[1].crash()
		c.nodes[2].crash()
		time.Sleep(time.Minute)
		if _, skipped := c.expireAll(t, n, false); !slices.Contains(skipped, 1) || !slices.Contains(skipped, 2) {
			t.Errorf("without a majority: got swarms %v skipped, want both", skipped)
		}
	})
}

func TestLeaderCannotForgeAnOrderToExpireFiles(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		const unsigned = "not signed by the cluster's admin key"
		admin := signingKeyOf("admin")
		c := startForPhotos(t, 3, func(_ int, cfg *Config) { cfg.Swarms = 7 })
		now := time.Now()
		hourAgo, id := now.Add(-time.Hour), c.file.ID
		old, count := FileExpiry{Until: hourAgo}, FileExpiry{Until: now, DryRun: true}
		c.nodes[0].crash()
		for i, lie := range []struct {
			name, why string
			order     []byte
			change    func(*directory.FileOrder)
		}{
			{"its own key", unsigned, old.Sign(c.nodes[0].cfg.Identity, id, now), nil},
			{"another cluster's", unsigned, old.Sign(admin, ident.ClusterID{1}, now), nil},
			{"widened", unsigned, old.Sign(admin, id, now), func(o *directory.FileOrder) { o.Until++ }},
			{"a dry run", "malformed", count.Sign(admin, id, now), nil},
			{"a changed dry run", unsigned, count.Sign(admin, id, now), func(o *directory.FileOrder) { o.DryRun = false }},
			{"replayed", "off the swarm's time", old.Sign(admin, id, hourAgo), nil},
			{"open-ended", "yet to be stored", FileExpiry{Until: now.Add(time.Hour)}.Sign(admin, id, now), nil},
		} {
			o, err := directory.DecodeFileOrder(lie.order)
			if err != nil {
				t.Fatal(err)
			}
			if lie.change != nil {
				lie.change(o)
			}
			at, swarm, honest := unixms.Of(time.Now()), ident.SwarmID(i+1), c.nodes[1]
			command := statemachine.EncodeCommand(&statemachine.ExpireFiles{Stamp: statemachine.Stamp{Time: at, Clock: at}, Order: *o})
			if err := refused(c.nodes[0].lie(t, swarm), honest, honest.node.swarms.Replica(swarm).Raft(), lie.why,
				[]liar.Entry{{Data: liar.Commands(command)}}); err != nil {
				t.Errorf("%s: %v", lie.name, err)
			}
		}
	})
}

func TestReplicaIsRebuiltPastTheOrderOfARevokedKey(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c := prepareCluster(t, 3, 1, func(_ int, cfg *Config) { cfg.Swarms = 1 })
		for _, n := range c.nodes {
			n.start()
		}
		c.waitReady()
		n, late, p := c.nodes[0].node, c.nodes[1], newPhoto(0)
		p.genesis(t, n)
		chunk := p.chunk(0) // too small to cause a snapshot
		chunk.TTL = 3600
		p.served(t, n, p.own, 0, chunk)
		if got, _ := c.expireAll(t, n, false); got == 0 {
			t.Fatal("nothing was deleted")
		}
		next := &directory.Charter{Keys: []directory.AdminKey{{Name: "bob", Key: signingKeyOf("bob").Public()}}}
		next.Votes = []directory.Signature{next.Vote(c.file.ID, directory.AdminSigner, signingKeyOf("admin"))}
		if err := n.Amend(t.Context(), next); err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Second)
		late.crash()
		if err := os.RemoveAll(filepath.Join(late.cfg.Dir, "swarms", "1")); err != nil {
			t.Fatal(err)
		}
		late.start()
		c.waitReady()
		p.sendUntilDone(t, n, 1)
		await(t, "the replica to have the mailbox", func() bool {
			_, err := late.node.swarms.Replica(1).Store().Mailbox(p.id)
			return err == nil && late.node.swarms.Replica(1).CaughtUp()
		})
		if got := p.chunksIn(t, late.node); got != 0 {
			t.Errorf("got %d chunks, want none", got)
		}
	})
}

func TestOnlyAnAdminsOrderExpiresAPeriod(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c := startForPhotos(t, 1, nil)
		n, now := c.nodes[0], time.Now()
		for name, order := range map[string][]byte{
			"a node's":   FileExpiry{Until: now}.Sign(n.cfg.Identity, c.file.ID, now),
			"a dry run":  FileExpiry{Until: now, DryRun: true}.Sign(signingKeyOf("admin"), c.file.ID, now),
			"open-ended": FileExpiry{Until: now.Add(time.Hour)}.Sign(signingKeyOf("admin"), c.file.ID, now),
		} {
			o, err := directory.DecodeFileOrder(order)
			if err == nil {
				_, err = n.node.dir.Submit(t.Context(), dirstate.Encode(&dirstate.Expired{Order: *o}))
			}
			if !errors.Is(err, fault.Denied) {
				t.Errorf("%s: got %v, want denied", name, err)
			}
		}
		for _, dryRun := range []bool{true, false} {
			c.expireAll(t, n.node, dryRun)
			if d, _ := n.node.Directory(); d.Expired.Cover(0, unixms.Of(now)) == dryRun {
				t.Errorf("dry run %t: got the periods %v", dryRun, d.Expired)
			}
		}
		before, _ := n.node.Directory()
		if err := n.node.dir.Replica().Raft().TakeSnapshot(t.Context()); err != nil {
			t.Fatal(err)
		}
		n.crash()
		n.start()
		c.growTo(2)
		if d, _ := n.node.Directory(); d.Expired != before.Expired {
			t.Errorf("after a restart: got the periods %v, want %v", d.Expired, before.Expired)
		}
	})
}
