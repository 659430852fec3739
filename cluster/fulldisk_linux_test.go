package cluster

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/disk"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// TestNodesSurviveCompletelyFullDisks fills the real disks of two of three nodes, restarts one of them so,
// and makes room again.
func TestNodesSurviveCompletelyFullDisks(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	small := []string{smallDisk(t), smallDisk(t)}
	c := prepareCluster(t, 3, 3, func(i int, cfg *Config) {
		cfg.roomEvery = 100 * time.Millisecond
		if i < len(small) {
			cfg.Dir = filepath.Join(small[i], "data")
		}
	})
	for _, n := range c.nodes {
		n.start()
	}
	c.waitReady()
	m, good := newMailbox("alice"), c.nodes[2].node
	m.genesis(t, good)
	seqs := map[int]envelope.Seq{0: m.send(t, good, 0)}
	fill := func(name string) {
		for _, dir := range small {
			if err := os.WriteFile(filepath.Join(dir, name), make([]byte, 160<<20), 0o600); !errors.Is(err,
				syscall.ENOSPC) {
				t.Fatalf("fill %s: got %v, want %v", dir, err, syscall.ENOSPC)
			}
		}
	}
	store := envelope.Store{Namespace: envelope.Inbox, TTL: 3600, Body: body(1)}
	refused := func() bool { return errors.Is(m.do(t, good, m.own, 0, store).Err(), fault.Limited) }
	fill("filler")
	await(t, "stores to be refused", refused)
	c.nodes[0].crash()
	c.nodes[0].start()
	// It has no room for what came meanwhile, and is not ready before it has that.
	await(t, "a node to start on a full disk",
		func() bool { return c.nodes[0].node.swarms.Replica(1) != nil })

	// Others take what was kept back, too. Then there is no leader, and who stores still hears why.
	await(t, "the reserves to be in use", func() bool {
		return min(c.nodes[0].node.disk.Room().Level, c.nodes[1].node.disk.Room().Level) >= disk.Spent
	})
	fill("filler2")
	for i := range small {
		c.nodes[i].crash()
		c.nodes[i].start()
	}
	await(t, "stores to be refused without a leader", refused)
	for _, dir := range small {
		if err := errors.Join(os.Remove(filepath.Join(dir, "filler")),
			os.Remove(filepath.Join(dir, "filler2"))); err != nil {
			t.Fatal(err)
		}
	}
	await(t, "stores to go on", func() bool {
		resp := m.do(t, good, m.own, 0, store)
		if resp.Err() == nil {
			seqs[1] = resp.Results[0].Seq
		}
		return resp.Err() == nil
	})
	checkAll(t, m.fetch(t, c.nodes[0].node, seqs[1]), seqs)
}

func TestBackupOfANodeWithoutAFreeByte(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	small := smallDisk(t)
	testenv.Bubble(t, func(t *testing.T) {
		c := startForPhotos(t, 1, func(_ int, cfg *Config) { cfg.Dir = filepath.Join(small, "data") })
		n := c.nodes[0]
		uploadPhotos(t, n.node, 0, 2, time.Hour)
		c.snapshot(t)
		uploadPhotos(t, n.node, 2, 4, time.Hour)
		for step, before := range []func(){func() {}, func() {}, func() { n.crash(); n.start() }} {
			_ = os.WriteFile(filepath.Join(small, fmt.Sprint("filler", step)), make([]byte, 160<<20), 0o600)
			before()
			time.Sleep(20 * time.Second)
			if got, behind := backedUpChunks(t, n, 4); got != 4*photoChunks || behind {
				t.Errorf("step %d: got %d chunks and a warning %t", step, got, behind)
			}
		}
		if room := n.node.disk.Room(); room.Free > 0 {
			t.Errorf("got %v: the test missed its case", room)
		}
	})
}

// smallDisk mounts a file system of 160 MiB.
func smallDisk(t *testing.T) string {
	dir := t.TempDir()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=160m"); err != nil {
		t.Skipf("a small disk cannot be made here: %v", err)
	}
	t.Cleanup(func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) })
	return dir
}
