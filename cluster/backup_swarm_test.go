package cluster

import (
	"fmt"
	"math"
	"os"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	pb "github.com/starling-swarm/starling/proto/starling/v1"
)

func TestBackupBesideAReplicaThatLacksMail(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	// Replica 0 leads.
	for name, test := range map[string]struct {
		nodes, slow, saver int
		lags, staysLeader  bool
		unnoticed          bool // the backup is the first to find the damage
	}{
		"own of two":                  {nodes: 2, slow: 1, saver: 1},
		"own of three":                {nodes: 3, slow: 1, saver: 1},
		"own as the leader":           {nodes: 3},
		"the leader":                  {nodes: 2, saver: 1},
		"a leader that stays":         {nodes: 2, saver: 1, staysLeader: true},
		"own as one that stays":       {nodes: 2, staysLeader: true},
		"own with a log that lags":    {nodes: 3, slow: 1, saver: 1, lags: true},
		"unnoticed by the leader":     {nodes: 3, saver: 1, unnoticed: true},
		"unnoticed in its own":        {nodes: 3, slow: 1, saver: 1, unnoticed: true},
		"unnoticed in its own of two": {nodes: 2, slow: 1, saver: 1, unnoticed: true},
		"unnoticed as the leader":     {nodes: 2, unnoticed: true},
	} {
		t.Run(name, func(t *testing.T) {
			testenv.LongExcept(t, "own_of_two", "a_leader_that_stays", "own_with_a_log_that_lags",
				"unnoticed_by_the_leader", "unnoticed_in_its_own")
			t.Parallel()
			testenv.Bubble(t, func(t *testing.T) {
				c := startBusy(t, test.nodes, 1)
				c.fill(t)
				replicas := c.replicasOf(c.inbox)
				slow := replicas[test.slow]
				c.network.Shape(memnet.Quality{})
				c.network.Shape(memnet.Quality{Delay: homeLine.Delay, Rate: memnet.Mbit / 2, Queue: homeLine.Queue},
					fmt.Sprint(slices.Index(c.nodes, slow)))
				switch {
				case test.lags:
					uploadPhotos(t, replicas[0].node, 0, largeState, time.Hour)
				case test.unnoticed:
					slow.loseSegments(t)
				default:
					slow.startRepair(t)
				}
				if test.staysLeader { // it hands over at most once a minute
					time.Sleep(10 * time.Second)
					if err := replicas[1].node.swarms.Replica(1).Raft().TransferLeadershipTo(t.Context(), slow.cfg.id()); err != nil {
						t.Fatal(err)
					}
				}
				seq := c.inbox.sendUntilDone(t, replicas[0].node, 0)
				b := replicas[test.saver].openBackup(t)
				if box, _ := slow.node.swarms.Replica(1).Store().Mailbox(c.inbox.id); box.Head >= seq && !slow.repairs() {
					t.Error("the backup has waited for the slow replica")
				}
				if len(b.Behind) > 0 {
					t.Error("got a warning, although a replica is intact")
				}
				c.wantKept(t, c.restore(t, b), 1)
			})
		})
	}
}

// The only intact replica is down. The others have lost the same photos.
func TestBackupOfIncompleteReplicas(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	for _, nodes := range []int{2, 3} {
		t.Run(fmt.Sprint(nodes), func(t *testing.T) {
			t.Parallel()
			testenv.Bubble(t, func(t *testing.T) {
				c := startBusy(t, nodes, 1)
				c.fill(t)
				c.text(t)
				c.nodes[nodes-1].crash()
				for _, n := range c.nodes[:nodes-1] {
					n.startRepair(t)
				}
				time.Sleep(10 * time.Second)
				b := c.nodes[0].openBackup(t)
				if len(b.Behind) != 1 {
					t.Errorf("got a warning for the swarms %v, want one", b.Behind)
				}
				c.restore(t, b).holds(t, c.inbox, 1)
			})
		})
	}
}

// The peer is down, and nothing has met the damage yet.
func TestFirstBackupOfADamagedReplicaSavesWhatIsLeft(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c := startBusy(t, 2, 1)
		for i, life := range []time.Duration{time.Hour, 24 * time.Hour, 10 * 24 * time.Hour} { // each gets a segment
			uploadPhotos(t, c.leaderOf(c.inbox), i, i+1, life)
		}
		c.text(t)
		c.snapshot(t)
		c.nodes[1].crash()
		damaged := 0
		for _, path := range c.nodes[0].mailFiles(t, "segments/*") {
			if info, err := os.Stat(path); err == nil && info.Size() >= photoBytes {
				spoilAt(t, path, 100_000)
				spoilAt(t, path, 200_000)
				damaged++
			}
		}
		time.Sleep(10 * time.Second)
		b := c.nodes[0].openBackup(t)
		if len(b.Behind) != 1 || damaged != 3 {
			t.Errorf("got a warning for the swarms %v with %d damaged segments, want one with 3", b.Behind, damaged)
		}
		c.restore(t, b).holds(t, c.inbox, 1)
	})
}

func TestLeaderCannotMakeItselfTheSourceOfABackup(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c := prepareCluster(t, 3, 3, func(_ int, cfg *Config) { cfg.Swarms = 1 })
		var lying atomic.Bool
		for _, n := range c.nodes {
			n.editStatus(func(g *pb.GroupStatus) {
				if lying.Load() && g.Group == 1 && g.Leader {
					g.Incomplete = true
					g.Committed = math.MaxUint32
				}
			})
			n.start()
		}
		c.waitReady()
		m := newMailbox("alice")
		m.genesis(t, c.nodes[0].node)
		replicas := c.replicasOf(m)
		m.send(t, replicas[0].node, 0)
		uploadPhotos(t, replicas[0].node, 0, 1, time.Hour)
		time.Sleep(time.Second)
		lying.Store(true)
		leader := c.network.Host(fmt.Sprint(slices.Index(c.nodes, replicas[0])))
		before, _ := leader.Traffic()
		b := replicas[1].openBackup(t)
		if len(b.Behind) != 1 {
			t.Errorf("got a warning for the swarms %v, want one", b.Behind)
		}
		restored := c.restore(t, b)
		if after, _ := leader.Traffic(); after-before >= photoBytes {
			t.Errorf("the leader has sent %d bytes, want the backup from an intact replica", after-before)
		}
		restored.holds(t, m, 1)
	})
}
