package cluster

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestBackupBesideAReplicaThatLacksMail(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	// Replica 0 leads.
	for name, test := range map[string]struct {
		nodes, slow, saver int
		lags, staysLeader  bool
	}{
		"own of two":               {nodes: 2, slow: 1, saver: 1},
		"own of three":             {nodes: 3, slow: 1, saver: 1},
		"own as the leader":        {nodes: 3},
		"the leader":               {nodes: 2, saver: 1},
		"a leader that stays":      {nodes: 2, saver: 1, staysLeader: true},
		"own as one that stays":    {nodes: 2, staysLeader: true},
		"own with a log that lags": {nodes: 3, slow: 1, saver: 1, lags: true},
	} {
		t.Run(name, func(t *testing.T) {
			testenv.LongExcept(t, "own_of_two", "a_leader_that_stays", "own_with_a_log_that_lags")
			t.Parallel()
			testenv.Bubble(t, func(t *testing.T) {
				c := startBusy(t, test.nodes, 1)
				c.fill(t)
				replicas := c.replicasOf(c.inbox)
				slow := replicas[test.slow]
				c.network.Shape(memnet.Quality{})
				c.network.Shape(memnet.Quality{Delay: homeLine.Delay, Rate: memnet.Mbit / 2, Queue: homeLine.Queue},
					fmt.Sprint(slices.Index(c.nodes, slow)))
				if test.lags {
					uploadPhotos(t, replicas[0].node, 0, largeState, time.Hour)
				} else {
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
