package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/dirstate"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/sealedfile"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestTextsKeepTheirSpeedDuringARepair(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	for _, queue := range []time.Duration{homeLine.Queue, 0} {
		t.Run(fmt.Sprint("queue ", queue), func(t *testing.T) {
			t.Parallel()
			testenv.Bubble(t, func(t *testing.T) {
				c := startBusy(t, 2, 1)
				c.fill(t)
				c.network.Shape(memnet.Quality{Delay: homeLine.Delay, Rate: 2 * memnet.Mbit, Queue: queue})
				usual := c.text(t)
				damaged := c.replicasOf(c.inbox)[0]
				damaged.startRepair(t)
				c.deletePhoto(t)
				time.Sleep(10 * time.Second)
				c.talk(t, 10*time.Second, usual+sealedfile.SealedSize*time.Second/(2*memnet.Mbit))
				if !damaged.repairs() || c.replicasOf(c.inbox)[0] == damaged {
					t.Error("the repair has ended, or the incomplete replica still leads")
				}
			})
		})
	}
}

// The node loses its segments and its tree, so it has no spares either.
func TestPairServesWhileAReplicaFetchesEverything(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c := startBusy(t, 2, 1)
		c.fill(t)
		damaged := c.replicasOf(c.inbox)[1]
		c.deletePhoto(t) // the replica applies this again as soon as it starts
		damaged.crash()
		damaged.loseSegments(t)
		if err := os.WriteFile(damaged.mailFiles(t, "mailboxes.db")[0], make([]byte, 1<<16), 0o600); err != nil {
			t.Fatal(err)
		}
		damaged.start()
		c.talk(t, 20*time.Second, textLimit)
		if !damaged.repairs() {
			t.Error("the repair has ended: the test missed its case")
		}
		c.settle(t)
		c.wantKept(t, c.testCluster, c.texts)
		wantChunks(t, c.testCluster, c.deleted, 0)
		wantChunks(t, c.testCluster, c.expired, 0)
	})
}

// The node does not know of its damage. An order that bypasses the plan is what an earlier release's command sends.
func TestShrinkReadsTheCopyThatStays(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	for _, by := range []string{"plan", "order"} {
		t.Run(by, func(t *testing.T) {
			t.Parallel()
			testenv.Bubble(t, func(t *testing.T) {
				c := startBusy(t, 2, 1)
				c.fill(t)
				c.nodes[0].loseSegments(t)
				if by == "plan" {
					c.remove(c.removal(false, 1), 10*time.Minute)
				} else if err := c.order(Order{Verb: dirstate.Shrink, Node: c.nodes[1].cfg.id()}); err != nil {
					t.Fatal(err)
				}
				waitFor(t, c.nodes[0].node, func(d *directory.Directory) bool { return isRemoved(d, c.nodes[1].cfg.id()) }, "the removal")
				c.nodes[1].crash()
				c.wantKept(t, c.testCluster, 0)
			})
		})
	}
}

func TestLossOfTheOnlyIntactCopyIsAnnounced(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c := startBusy(t, 2, 1)
		c.fill(t)
		c.text(t)
		n := c.nodes[0]
		unplug(c.nodes[1])
		spoilAt(t, n.mailFiles(t, "segments/*")[0], 100_000)
		time.Sleep(10 * time.Second)
		r := c.removal(true, 1)
		r.Began = time.Now()
		await(t, "the plan to name the damage", func() bool {
			p, err := n.node.PlanRemoval(t.Context(), r)
			return err == nil && len(p.Staying) == 1 && p.Staying[0].State == StayingIncomplete && p.Staying[0].MissingBytes > 0
		})
		n.loseSegments(t)
		c.remove(r, time.Minute)
		n.acceptLoss(t, "missing")
		c.waitReady()
		c.holds(t, c.inbox, 1)
	})
}

func TestRemovalNamesTheRemedyForAStoppedSurvivor(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c := startBusy(t, 2, 1)
		for range 5 {
			c.text(t)
		}
		n := c.nodes[0]
		unplug(c.nodes[1])
		time.Sleep(10 * time.Second)
		n.flipInLog(t, body(2))
		err := RemoveNodes(t.Context(), n.node, signingKeyOf("admin"), c.removal(true, 1), func(*RemovalPlan) {})
		if err == nil || !strings.Contains(err.Error(), "swarmd swarm accept 1") {
			t.Fatalf("got %v, want the advice to accept the copy", err)
		}
		if _, err := n.node.AcceptCopy(t.Context(), 1, false); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Second)
		c.remove(c.removal(true, 1), time.Minute)
		c.waitReady()
		c.holds(t, c.inbox, 5)
	})
}

// The third replica has lost its log, and the other two the same segments.
func TestReplicaIsNotRebuiltFromIncompleteOnes(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c := startBusy(t, 3, 1)
		c.fill(t)
		third := c.nodes[2]
		third.crash()
		if err := os.RemoveAll(third.mailFiles(t, "../raft/log")[0]); err != nil {
			t.Fatal(err)
		}
		c.nodes[0].startRepair(t)
		c.nodes[1].startRepair(t)
		third.start()
		time.Sleep(30 * time.Second)
		if k, _ := third.node.sup.Meta().Get(1); k.Times > 0 || !c.nodes[0].repairs() {
			t.Errorf("got %d rebuilds, want none while the repairs last", k.Times)
		}
		c.talk(t, 3*time.Second, 3*time.Second)
		c.settle(t)
		c.wantKept(t, c.testCluster, c.texts)
	})
}

func TestStoppedReplicaLeavesItsDiskAlone(t *testing.T) {
	testenv.Extended(t)
	for _, pattern := range []string{"segments/*", "../raft/log/*.wal"} {
		testenv.Bubble(t, func(t *testing.T) {
			c := startForPhotos(t, 1, nil)
			n := c.nodes[0]
			uploadPhotos(t, n.node, 0, largeState, 24*time.Hour)
			c.snapshot(t)
			uploadPhotos(t, n.node, largeState, largeState+1, 24*time.Hour) // only the log has it
			n.crash()
			path := slices.Max(n.mailFiles(t, pattern))
			whole, err := os.ReadFile(path)
			if err := errors.Join(err, os.WriteFile(path, bytes.Repeat([]byte{7}, len(whole)), 0o600)); err != nil {
				t.Fatal(err)
			}
			n.start()
			time.Sleep(2 * time.Second)
			read, _ := transferred(t, func() { time.Sleep(5 * time.Minute) })
			if read > largeState*photoBytes/2 || n.node.sup.Stopped(1) == nil {
				t.Errorf("%s: got %d bytes read while stopped for %v, want no read of its mail", pattern, read, n.node.sup.Stopped(1))
			}
			if err := os.WriteFile(path, whole, 0o600); err != nil {
				t.Fatal(err)
			}
			time.Sleep(15 * time.Second)
			if err := n.node.Ready(); err != nil || missingChunks(t, n.node, 0, largeState) > 0 {
				t.Errorf("%s: got %v or missing chunks after the file was put back", pattern, err)
			}
		})
	}
}
