package cluster

import (
	"context"
	"errors"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/disk"
	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// volume is a node's disk of 1,000 MB, which others can fill.
type volume struct{ used atomic.Uint64 }

func (v *volume) free(dir string) (free, total uint64, err error) {
	const size = 1000 << 20
	used := v.used.Load()
	if st, err := os.Stat(filepath.Join(dir, "reserve")); err == nil {
		used += uint64(st.Size())
	}
	return size - min(used, size), size, nil
}

// fill leaves some megabytes besides the node's reserve, which is 16 MB with the log segments of these tests.
func (v *volume) fill(left uint64) { v.used.Store((984 - left) << 20) }

// TestFullDisksRefuseStoresAndRecover fills one disk after the other. With one full, another node leads and
// all is stored; with two of three, stores are refused with the reason, and what is there can be read and
// deleted; with room on one of them everything is stored again.
func TestFullDisksRefuseStoresAndRecover(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c, volumes := startOnVolumes(t)
		m := newMailbox("alice")
		replicas := c.replicasOf(m)
		first, second, third := replicas[0], replicas[1], replicas[2]
		fill := func(n *testNode, left uint64) { volumes[slices.Index(c.nodes, n)].fill(left) }
		m.genesis(t, third.node)
		seqs := map[int]envelope.Seq{0: m.send(t, third.node, 0)}

		fill(first, 0)
		await(t, "another node to lead", func() bool { return c.replicasOf(m)[0] != first })
		seqs[1] = m.sendUntilDone(t, first.node, 1)
		if !hasProblem(t, third.node, "the disk is full, ") {
			t.Error("status does not name the full disk")
		}

		fill(second, 0)
		store := envelope.Store{Namespace: envelope.Inbox, TTL: 3600, Body: body(2)}
		var refused error
		await(t, "stores to be refused", func() bool {
			refused = m.do(t, third.node, m.own, 0, store).Err()
			return errors.Is(refused, fault.Limited)
		})
		if !strings.Contains(refused.Error(), "the disks of the cluster are full") {
			t.Errorf("got %v, want the reason", refused)
		}
		checkAll(t, m.fetch(t, third.node, seqs[1]), seqs)
		var gone error
		await(t, "a leader to answer", func() bool { // a full one may be handing over
			gone = m.do(t, third.node, m.own, 0,
				envelope.DeleteBefore{Namespace: envelope.Inbox, Before: math.MaxInt64}).Err()
			return !errors.Is(gone, fault.Unavailable)
		})
		if gone != nil {
			t.Errorf("delete on full disks: %v", gone)
		}

		fill(first, 900)
		await(t, "stores to go on", func() bool { return m.do(t, third.node, m.own, 0, store).Err() == nil })
	})
}

// await tries until ok.
func await(t *testing.T, what string, ok func() bool) {
	t.Helper()
	for deadline := time.Now().Add(patience); !ok(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("waited %s for %s", patience, what)
		}
	}
}

func hasProblem(t *testing.T, n *Node, text string) bool {
	return slices.ContainsFunc(n.Status(t.Context()).Problems,
		func(p Problem) bool { return strings.Contains(p.What, text) })
}

// TestHungDiskLosesItsLeadership: the swarm goes on without the node whose disk hangs, the node says so and
// asks for its end, and if the disk answers after all, it has missed nothing.
func TestHungDiskLosesItsLeadership(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		var frozen atomic.Bool // writes hang until thaw is closed
		thaw := make(chan struct{})
		gaveUp := make(chan error, 1)
		c := prepareCluster(t, 3, 3, func(i int, cfg *Config) {
			if i == 0 {
				cfg.Disk = disk.Config{HangAfter: 500 * time.Millisecond, GiveUpAfter: 2 * time.Second,
					Before: func() {
						if frozen.Load() {
							<-thaw
						}
					}}
				cfg.OnHung = func(err error) { gaveUp <- err }
			}
		})
		for _, n := range c.nodes {
			n.start()
		}
		c.waitReady()
		bad, good := c.nodes[0], c.nodes[1]
		m := newMailbox("alice")
		for i := 0; c.replicasOf(m)[0] != bad; i++ { // whose leader has the disk
			m = newMailbox("alice" + strings.Repeat("x", i))
		}
		m.genesis(t, good.node)
		seqs := map[int]envelope.Seq{0: m.send(t, good.node, 0)}
		frozen.Store(true)
		for i := 1; i < 10; i++ {
			seqs[i] = m.sendUntilDone(t, good.node, i)
		}
		if err := bad.node.Ready(); !errors.Is(err, fault.Unavailable) {
			t.Errorf("ready with a hung disk: got %v, want Unavailable", err)
		}
		resp := m.do(t, bad.node, m.own, 0,
			envelope.Store{Namespace: envelope.Inbox, TTL: 3600, Body: body(99)})
		if err := resp.Err(); !errors.Is(err, fault.Unavailable) {
			t.Errorf("store through the node: got %v, want Unavailable", err)
		}
		if !hasProblem(t, good.node, "disk has not answered") {
			t.Error("status does not name the disk")
		}
		select {
		case <-gaveUp:
		case <-time.After(patience):
			t.Error("the disk was never given up")
		}
		close(thaw)
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		if err := bad.node.WaitReady(ctx); err != nil {
			t.Fatal(err)
		}
		checkAll(t, m.fetch(t, bad.node, seqs[9]), seqs)
	})
}

// A process that was stopped for some seconds finds that its disk hung, and then that it leads still: nobody
// had the time to take over.
func TestLeaderServesAgainAfterAShortHang(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 3, 3)
		m := newMailbox("alice")
		leader := c.replicasOf(m)[0].node
		m.genesis(t, leader)
		d, _ := leader.Directory()
		w, _ := d.SwarmOf(m.id)
		leader.swarms.Replica(w.ID).StopServing() // as watchDisk does
		m.send(t, leader, 1)
	})
}

// A disk can fill up between two looks at it, and a write find no room. The replica is opened again then, and
// the node goes on.
func TestWriteOnAFullDiskStopsNoNode(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 3, 3)
		m := newMailbox("alice")
		leader := c.replicasOf(m)[0].node
		m.genesis(t, leader)
		seqs := map[int]envelope.Seq{0: m.send(t, leader, 0)}
		d, _ := leader.Directory()
		w, _ := d.SwarmOf(m.id)
		leader.swarms.Replica(w.ID).Fail(fault.Wrap(fault.Internal, "write mailboxes", syscall.ENOSPC))
		seqs[1] = m.sendUntilDone(t, leader, 1)
		c.waitReady()
		checkAll(t, m.fetch(t, leader, seqs[1]), seqs)
	})
}

// TestSlowDiskLosesItsLeadership: a leader that writes much slower than its followers hands over to one.
func TestSlowDiskLosesItsLeadership(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		var slow atomic.Bool
		c := prepareCluster(t, 3, 3, func(i int, cfg *Config) {
			cfg.roomEvery = 100 * time.Millisecond
			if i == 0 {
				cfg.Disk = disk.Config{SlowFor: 2 * time.Second, Before: func() {
					if slow.Load() {
						time.Sleep(400 * time.Millisecond)
					}
				}}
			}
		})
		for _, n := range c.nodes {
			n.start()
		}
		c.waitReady()
		m := newMailbox("alice")
		for i := 0; c.replicasOf(m)[0] != c.nodes[0]; i++ {
			m = newMailbox("alice" + strings.Repeat("x", i))
		}
		m.genesis(t, c.nodes[1].node)
		d, _ := c.nodes[1].node.Directory()
		w, _ := d.SwarmOf(m.id)
		c.network.Shape(memnet.Quality{Delay: time.Millisecond}) // a peer's time of zero counts as unknown
		slow.Store(true)
		for i := 0; ; i++ {
			m.sendUntilDone(t, c.nodes[1].node, i)
			leader, known := c.nodes[1].node.swarms.Replica(w.ID).Raft().Leader()
			if known && leader != c.nodes[0].node.id {
				return
			}
			if i == 100 {
				t.Fatal("the node with the slow disk still leads")
			}
		}
	})
}

// startOnVolumes starts three nodes, each on a volume whose free space the test decides.
func startOnVolumes(t *testing.T) (*testCluster, []volume) {
	t.Helper()
	volumes := make([]volume, 3)
	c := prepareCluster(t, 3, 3, func(i int, cfg *Config) {
		cfg.Disk.FreeBytes, cfg.roomEvery = volumes[i].free, 100*time.Millisecond
	})
	for _, n := range c.nodes {
		n.start()
	}
	c.waitReady()
	return c, volumes
}

// TestFilesLeaveRoomForMessages: once most disks have little left, files are refused with the reason, and
// what is small is stored.
func TestFilesLeaveRoomForMessages(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c, volumes := startOnVolumes(t)
		m := newMailbox("alice")
		m.genesis(t, c.nodes[0].node)
		blob := func(size int) error {
			return m.do(t, c.nodes[0].node, m.own, 0, envelope.Store{Namespace: envelope.Blobs, TTL: 3600,
				Body: make([]byte, size)}).Err()
		}
		volumes[0].fill(30)
		if err := blob(60_000); err != nil {
			t.Errorf("a file with one tight disk of three: %v", err)
		}
		volumes[1].fill(30)
		await(t, "files to be refused", func() bool { return errors.Is(blob(60_001), fault.Limited) })
		if err := blob(60_001); !strings.Contains(err.Error(), "no space for more files") {
			t.Errorf("got %v, want the reason", err)
		}
		if !hasProblem(t, c.nodes[1].node, "so files are rejected") {
			t.Error("status does not say that files are refused")
		}
		if err := blob(2_000); err != nil {
			t.Errorf("what is no file: %v", err)
		}
		m.send(t, c.nodes[0].node, 0)
		volumes[0].fill(900)
		await(t, "files to be taken again", func() bool { return blob(60_001) == nil })
	})
}

// A signer without space appends nothing, but it is still a guard and must know who is a user.
func TestSignerWithAFullDiskLearnsOfNewUsers(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c, volumes := startOnVolumes(t)
		full, other := c.nodes[2].node, c.nodes[0].node
		volumes[2].used.Store(1000 << 20)
		await(t, "the disk to be full", func() bool { return full.disk.Room().Level == disk.Out })
		register := admission.Change{Verb: admission.Register, Cluster: other.ClusterFile().ID}
		signed := register.Sign(private.KeyOf([32]byte{1}).Signing())
		await(t, "a registration", func() bool { return other.Enroll(t.Context(), signed) == nil })
		time.Sleep(time.Minute)
		if got := full.dir.Roster().Admitted(); got != 1 {
			t.Errorf("got %d users, want 1", got)
		}
	})
}

func TestFilesStayWithinTheirSpace(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		const swarms, space, size = 16, 16 << 20, 60_000
		c := prepareCluster(t, 1, 1, func(_ int, cfg *Config) { cfg.Swarms = swarms })
		c.nodes[0].start()
		c.waitReady()
		n, m := c.nodes[0].node, newMailbox("alice")
		m.genesis(t, n)
		d, _ := n.Directory()
		params := d.Params
		if err := directory.FindLimit("file-space-bytes").Set(&params, space); err != nil {
			t.Fatal(err)
		}
		if err := c.order(Order{Verb: Limit, Params: params}); err != nil {
			t.Fatal(err)
		}
		blob := func(i int) error {
			time.Sleep(5 * time.Second)
			return m.do(t, n, m.own, 0, envelope.Store{Namespace: envelope.Blobs, TTL: 300,
				Key: [envelope.KeySize]byte{byte(i), 1}, Body: append(body(i), make([]byte, size)...)}).Err()
		}
		stored := 0
		for stored < 40 && blob(stored) == nil {
			stored++
		}
		if want := space / swarms / size; stored < want || stored > want+2 {
			t.Errorf("got %d files stored, want about %d", stored, want)
		}
		if !hasProblem(t, n, "file-space-bytes") {
			t.Error("status does not name the limit")
		}
		m.send(t, n, 0)
		time.Sleep(5 * time.Minute)
		if err := blob(stored); err != nil {
			t.Errorf("after the files have expired: %v", err)
		}
	})
}

func TestMailIsFetchedAfterARestartOnAFullDisk(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		v := new(volume)
		c := prepareCluster(t, 1, 1, func(_ int, cfg *Config) { cfg.Swarms, cfg.Disk.FreeBytes = 1, v.free })
		n, m := c.nodes[0], newMailbox("alice")
		n.start()
		c.waitReady()
		m.genesis(t, n.node)
		seqs := map[int]envelope.Seq{0: m.send(t, n.node, 0)}
		v.used.Store(1000 << 20)
		time.Sleep(5 * time.Second)
		n.crash()
		n.start()
		c.waitReady()
		checkAll(t, m.fetch(t, n.node, seqs[0]), seqs)
		store := envelope.Store{Namespace: envelope.Inbox, TTL: 3600, Body: body(1)}
		if err := m.do(t, n.node, m.own, 0, store).Err(); !errors.Is(err, fault.Limited) {
			t.Errorf("store: got %v, want it refused for space", err)
		}
		v.fill(900)
		await(t, "stores to go on", func() bool { return m.do(t, n.node, m.own, 0, store).Err() == nil })
	})
}
