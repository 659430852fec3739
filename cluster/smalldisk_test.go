package cluster

import (
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/internal/unixms"
)

// joinsSmall adds a node whose disk is not full, but too small for the cluster's photos until enlarge is called.
func (c *testCluster) joinsSmall(t *testing.T) (n *testNode, enlarge func()) {
	if err := c.order(Order{Verb: Admit, Ticket: JoinTicket{Until: unixms.Of(time.Now().Add(time.Hour)), Nodes: 1}}); err != nil {
		t.Fatal(err)
	}
	var free atomic.Uint64
	free.Store(6 * mb)
	n = c.add(private.KeyOf([32]byte{9}))
	n.cfg.Disk.FreeBytes = func(string) (_, total uint64, _ error) { return free.Load(), 2 * free.Load(), nil }
	n.start()
	waitFor(t, c.nodes[0].node, func(d *directory.Directory) bool { return hosts(d, n.cfg.id()) > 0 }, "a copy to the small node")
	time.Sleep(time.Minute)
	return n, func() { free.Store(1000 * mb) }
}

func (c *testCluster) wantReplicaOn(t *testing.T, n *testNode) {
	t.Helper()
	waitFor(t, c.nodes[0].node, func(d *directory.Directory) bool {
		return slices.Contains(d.Swarms[0].Replicas, n.cfg.id())
	}, "a replica on node %d", slices.Index(c.nodes, n))
}

func TestThirdReplicaDoesNotWaitForASmallDisk(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	for _, remedy := range []string{"another node", "more space"} {
		t.Run(remedy, func(t *testing.T) {
			t.Parallel()
			testenv.Bubble(t, func(t *testing.T) {
				c := startForPhotos(t, 1, func(_ int, cfg *Config) { cfg.Params.Options = directory.GrowingOptions() })
				c.growTo(2)
				uploadPhotos(t, c.nodes[0].node, 0, 8, time.Hour)
				c.snapshot(t)
				third, enlarge := c.joinsSmall(t)
				if d, _ := c.nodes[0].node.Directory(); d.Swarms[0].Joining != third.cfg.id() {
					t.Fatalf("got %+v, want the copy to wait for the only node that could take it", d.Swarms[0])
				}
				if remedy == "more space" {
					enlarge()
				} else {
					third = c.joins()
				}
				c.wantReplicaOn(t, third)
			})
		})
	}
}

func TestRebalancingGivesUpASmallDiskUntilItsNodeRestarts(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c := startForPhotos(t, 3, func(_ int, cfg *Config) { cfg.Swarms = 2 })
		var photos [2]int
		for i := 0; min(photos[0], photos[1]) < 8; i++ {
			uploadPhotos(t, c.nodes[0].node, i, i+1, time.Hour)
			photos[newPhoto(i).id.Slot()/(ident.SlotCount/2)]++
		}
		for _, n := range c.nodes {
			for _, r := range n.node.swarms.Replicas() {
				if !r.Raft().IsLeader() {
					continue
				}
				if err := r.Raft().TakeSnapshot(t.Context()); err != nil {
					t.Fatal(err)
				}
			}
		}
		small, enlarge := c.joinsSmall(t)
		waitFor(t, c.nodes[0].node, func(d *directory.Directory) bool {
			return atRest(d) && d.Moving == nil && len(d.Swarms) == 3 && hosts(d, small.cfg.id()) == 0
		}, "the split that waited for the copy")
		small.crash()
		enlarge()
		small.start()
		waitFor(t, c.nodes[0].node, func(d *directory.Directory) bool { return atRest(d) && hosts(d, small.cfg.id()) > 0 },
			"a replica on the larger disk")
	})
}
