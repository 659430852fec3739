package cluster

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/dirview"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// grownCluster returns a cluster that has grown from one node, with message 0 in its mailbox.
func grownCluster(t *testing.T, nodes int) (*testCluster, *mailbox) {
	c, m := startFounder(t)
	c.growTo(nodes)
	m.sendUntilDone(t, c.replicasOf(m)[0].node, 0)
	time.Sleep(time.Second) // all replicas have it
	return c, m
}

func (c *testCluster) removal(lost bool, nodes ...int) Removal {
	r := Removal{Lost: lost}
	for _, i := range nodes {
		r.Nodes = append(r.Nodes, c.nodes[i].cfg.id())
	}
	return r
}

// stayer returns the first running node that a removal does not name.
func (c *testCluster) stayer(r Removal) *testNode {
	return c.nodes[slices.IndexFunc(c.nodes, func(n *testNode) bool {
		return n.node != nil && !slices.Contains(r.Nodes, n.cfg.id())
	})]
}

// remove carries out a removal, and fails if that takes longer than limit.
func (c *testCluster) remove(r Removal, limit time.Duration) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), limit)
	defer cancel()
	var last *RemovalPlan
	err := RemoveNodes(ctx, c.stayer(r).node, signingKeyOf("admin"), r, func(p *RemovalPlan) { last = p })
	if err != nil {
		c.t.Fatalf("%v, with the plan %+v", err, last)
	}
}

// wantShape requires a cluster without problems that has the given numbers of nodes, copies and signers, and stores
// the next message after all earlier ones.
func (c *testCluster) wantShape(t *testing.T, m *mailbox, next, nodes, copies, signers int) {
	t.Helper()
	at := c.stayer(Removal{}).node
	want := fmt.Sprintf("%d nodes, %d signers, copies [%d], problems []", nodes, signers, copies)
	for began := time.Now(); ; {
		time.Sleep(15 * time.Second)
		d, _ := at.Directory()
		set, _ := at.Signers()
		var members []int
		for _, w := range d.Swarms {
			members = append(members, len(w.Members()))
		}
		got := fmt.Sprintf("%d nodes, %d signers, copies %v, problems %q", len(dirview.ActiveNodes(d)),
			len(set.Signers), slices.Compact(members), at.Status(t.Context()).Problems)
		if got == want {
			break
		}
		if time.Since(began) > patience {
			t.Fatalf("got %s, want %s", got, want)
		}
	}
	m.sendUntilDone(t, c.replicasOf(m)[0].node, next)
	c.holds(t, m, next+1)
}

func TestLostMachinesAreRemoved(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	for _, test := range []struct {
		nodes           int
		lost            []int
		copies, signers int
	}{
		{2, []int{1}, 1, 1}, {2, []int{0}, 1, 1},
		{3, []int{2}, 2, 1}, {3, []int{0}, 2, 1}, {3, []int{1, 2}, 1, 1}, {3, []int{0, 1}, 1, 1},
		{4, []int{0, 1}, 2, 1}, {5, []int{0, 3}, 3, 3},
	} {
		t.Run(fmt.Sprint(test.lost, " of ", test.nodes), func(t *testing.T) {
			if test.nodes > 3 {
				testenv.Long(t)
			}
			t.Parallel()
			testenv.Bubble(t, func(t *testing.T) {
				c, m := grownCluster(t, test.nodes)
				for _, i := range test.lost {
					unplug(c.nodes[i])
				}
				time.Sleep(10 * time.Second)
				r := c.removal(true, test.lost...)
				c.remove(r, 25*time.Second)
				m.send(t, c.replicasOf(m)[0].node, 1)
				left := test.nodes - len(test.lost)
				c.wantShape(t, m, 2, left, test.copies, test.signers)
				c.remove(r, time.Second) // nothing is left to do

				// The machines return together, as a majority of the former signers if there was one.
				c.network.Heal()
				for _, i := range test.lost {
					c.nodes[i].start()
				}
				for _, i := range test.lost {
					c.nodes[i].wantEnd(fault.Unauthenticated)
					if !WasRemoved(c.nodes[i].cfg.Dir, c.nodes[i].cfg.id()) {
						t.Errorf("node %d has not recorded its removal", i)
					}
				}
				c.growTo(len(c.nodes) + max(0, 3-left))
				c.wantShape(t, m, 3, 3, 3, 3)
			})
		})
	}
}

func TestInterruptedRemovalIsRepeated(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c, m := grownCluster(t, 3)
		c.nodes[1].crash()
		c.nodes[2].crash()
		time.Sleep(10 * time.Second)
		r := c.removal(true, 1, 2)
		for steps := 0; ; steps++ { // the node is killed after each step
			at := c.nodes[0].node
			p, err := at.PlanRemoval(t.Context(), r)
			if err != nil || steps == 5 {
				t.Fatalf("step %d: got %+v, %v", steps, p, err)
			}
			if p.Done() {
				break
			}
			if err := takeRemovalStep(t.Context(), at, signingKeyOf("admin"), r, p); err != nil {
				t.Fatal(err)
			}
			c.nodes[0].crash()
			c.nodes[0].start()
			time.Sleep(time.Minute)
		}
		c.wantShape(t, m, 1, 1, 1, 1)
	})
}

// Two replicas of five remain, and only one has the last message.
func TestBestRemainingCopyRestartsTheSwarm(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	for behind := range 2 {
		t.Run(fmt.Sprint("node ", behind, " is behind"), func(t *testing.T) {
			t.Parallel()
			testenv.Bubble(t, func(t *testing.T) {
				c := prepareCluster(t, 5, 5, func(_ int, cfg *Config) { cfg.Swarms, cfg.Replication = 1, 5 })
				for _, n := range c.nodes {
					n.start()
				}
				c.waitReady()
				m := newMailbox("alice")
				m.genesis(t, c.nodes[2].node)
				c.nodes[behind].crash()
				m.sendUntilDone(t, c.nodes[2].node, 0)
				time.Sleep(time.Second)
				for _, n := range c.nodes[2:] {
					n.crash()
				}
				time.Sleep(10 * time.Second)
				c.nodes[behind].start()
				time.Sleep(10 * time.Second)
				c.remove(c.removal(true, 2, 3, 4), 25*time.Second)
				c.wantShape(t, m, 1, 2, 2, 1)
				if d, _ := c.nodes[0].node.Directory(); d.ShortestPath() != 1 {
					t.Errorf("got paths of %d relays in a cluster of two", d.ShortestPath())
				}
			})
		})
	}
}

func TestClusterShrinksAndGrowsAgain(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	type step struct {
		leave           []int
		copies, signers int
	}
	for name, test := range map[string]struct {
		nodes int
		steps []step
	}{
		"one at a time":     {3, []step{{[]int{2}, 2, 1}, {[]int{1}, 1, 1}}},
		"the founder first": {3, []step{{[]int{0}, 2, 1}, {[]int{1}, 1, 1}}},
		"the only signer":   {2, []step{{[]int{0}, 1, 1}}},
		"two at once":       {3, []step{{[]int{0, 1}, 1, 1}}},
		"from five":         {5, []step{{[]int{4}, 3, 3}, {[]int{0, 1, 2}, 1, 1}}},
	} {
		t.Run(name, func(t *testing.T) {
			if test.nodes > 3 {
				testenv.Long(t)
			}
			t.Parallel()
			testenv.Bubble(t, func(t *testing.T) {
				c, m := grownCluster(t, test.nodes)
				left := test.nodes
				for i, s := range test.steps {
					c.remove(c.removal(false, s.leave...), 2*time.Minute)
					for _, n := range s.leave {
						c.nodes[n].wantEnd(fault.Unauthenticated)
					}
					left -= len(s.leave)
					c.wantShape(t, m, i+1, left, s.copies, s.signers)
				}
				c.growTo(len(c.nodes) + 2)
				c.wantShape(t, m, len(test.steps)+1, 3, 3, 3)
			})
		})
	}
}

func TestClusterShrinksWhileTheLeavingNodeIsOff(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c, m := grownCluster(t, 3)
		c.nodes[2].crash()
		time.Sleep(10 * time.Second)
		c.remove(c.removal(false, 1, 2), 2*time.Minute)
		c.nodes[1].wantEnd(fault.Unauthenticated)
		c.wantShape(t, m, 1, 1, 1, 1)
	})
}

func TestRefusedRemovalChangesNothing(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c, _ := grownCluster(t, 3)
		at := c.nodes[0].node
		refused := func(key string, r Removal, why string) {
			t.Helper()
			_, before := at.Directory()
			err := RemoveNodes(t.Context(), at, signingKeyOf(key), r, func(*RemovalPlan) {})
			if err == nil || !strings.Contains(err.Error(), why) {
				t.Errorf("got %v, want %q", err, why)
			}
			time.Sleep(time.Second)
			if _, after := at.Directory(); !slices.Equal(before.Body, after.Body) || len(after.Sets) != len(before.Sets) {
				t.Errorf("%s: the directory has changed", why)
			}
		}
		refused("admin", c.removal(false, 0, 1, 2), "no node would be left")
		refused("admin", c.removal(true, 1), "answers, so it is not lost")
		refused("stranger", c.removal(false, 1), "not this cluster's admin key")
		c.nodes[2].crash()
		time.Sleep(10 * time.Second)
		refused("admin", c.removal(false, 1), "the smaller cluster would need it")
		c.nodes[1].crash()
		time.Sleep(10 * time.Second)
		refused("admin", c.removal(false, 1, 2), "add --lost")
		refused("admin", c.removal(true, 1), "does not answer either")
	})
}

func TestRemovalNeedsACopyOfEachSwarm(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c := prepareCluster(t, 4, 3, func(_ int, cfg *Config) { cfg.Swarms = 1 })
		for _, n := range c.nodes {
			n.start()
		}
		c.waitReady()
		r := Removal{Lost: true}
		for _, n := range c.replicasOf(newMailbox("alice")) {
			r.Nodes = append(r.Nodes, n.cfg.id())
			n.crash()
		}
		_, err := c.stayer(r).node.PlanRemoval(t.Context(), r)
		if !errors.Is(err, fault.Invalid) || !strings.Contains(err.Error(), "restore a backup") {
			t.Errorf("got %v, want it refused", err)
		}
	})
}

// A recovery forgets which nodes are down.
func TestRecoveredDirectoryAppointsNoLostSigners(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c, _ := grownCluster(t, 3)
		c.nodes[1].crash()
		c.nodes[2].crash()
		first := c.nodes[0]
		first.waitSigned(first.change(SignerChange{Recover: true, Remove: c.removal(true, 1, 2).Nodes}))
		time.Sleep(time.Minute)
		if set, _ := first.node.Signers(); len(set.Signers) != 1 {
			t.Errorf("got %d signers, want the one that runs", len(set.Signers))
		}
	})
}

// The split for the fifth node is due when the last replica has arrived, and no later command prompts its first step.
func TestEachSplitOfAGrowingClusterFinishes(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c, _ := startFounder(t)
		for nodes := 3; nodes <= 5; nodes++ {
			c.growTo(nodes)
			d, _ := c.nodes[0].node.Directory()
			if len(d.Swarms) != nodes-2 || d.Moving != nil {
				t.Fatalf("%d nodes: got %d swarms and the move %v", nodes, len(d.Swarms), d.Moving)
			}
			for _, w := range d.Swarms {
				if !slices.ContainsFunc(d.Slots, func(r directory.SlotRange) bool { return r.Swarm == w.ID }) {
					t.Errorf("%d nodes: swarm %s has no slots", nodes, w.ID)
				}
			}
		}
	})
}

func TestBackupWithoutAMajorityHasTheLastCopy(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, local := range map[string]bool{"on this node": true, "on another node": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			testenv.Bubble(t, func(t *testing.T) {
				c := prepareCluster(t, 3, 3, func(_ int, cfg *Config) { cfg.Swarms, cfg.Replication = 1, 2 })
				for _, n := range c.nodes {
					n.start()
				}
				c.waitReady()
				m := newMailbox("alice")
				replicas := c.replicasOf(m)
				m.genesis(t, replicas[0].node)
				m.send(t, replicas[0].node, 0)
				for _, n := range replicas { // the survivor keeps the message only in its log
					n.crash()
				}
				at := c.stayer(Removal{})
				replicas[1].start()
				time.Sleep(10 * time.Second)
				if local {
					at = replicas[1]
				}
				permit := SignPermit(signingKeyOf("admin"), c.file.ID, at.cfg.id(), time.Now())
				b, err := at.node.OpenBackup(t.Context(), permit)
				if err != nil {
					t.Fatal(err)
				}
				defer b.Close()
				state, err := io.ReadAll(b.Swarms[0].State)
				if err != nil || sha256.Sum256(state) != b.Swarms[0].Digest || len(b.Behind) != 1 {
					t.Fatalf("got %v, %d bytes and the swarms %v behind, want a whole copy with a warning", err,
						len(state), b.Behind)
				}
				for _, n := range c.nodes {
					n.crash()
				}
				at.cfg.Dir = t.TempDir()
				if err := errors.Join(RestoreSwarm(at.cfg, 1, bytes.NewReader(state)),
					RestoreDirectory(at.cfg, signingKeyOf("admin"), signingKeyOf("admin"), b.Directory, b.Roster)); err != nil {
					t.Fatal(err)
				}
				at.start()
				c.waitReady()
				c.holds(t, m, 1)
			})
		})
	}
}
