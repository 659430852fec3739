package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/mailstore"
	"github.com/starling-swarm/starling/cluster/internal/supervisor"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// damagedCluster has three nodes, a mailbox with messages in each of its three swarms, and one node that is
// stopped.
type damagedCluster struct {
	*testCluster
	boxes map[ident.SwarmID]*mailbox
	seqs  map[ident.SwarmID]map[int]envelope.Seq
	hurt  *testNode
}

const damagedMessages = 20

func newDamagedCluster(t *testing.T) *damagedCluster {
	t.Helper()
	c := &damagedCluster{testCluster: prepareCluster(t, 3, 3, func(_ int, cfg *Config) {
		cfg.tallyAge, cfg.compareAfter = time.Second, 100*time.Millisecond
	}), boxes: make(map[ident.SwarmID]*mailbox),
		seqs: make(map[ident.SwarmID]map[int]envelope.Seq)}
	for _, n := range c.nodes {
		n.start()
	}
	c.waitReady()
	d, _ := c.nodes[0].node.Directory()
	for i := 0; len(c.boxes) < 3; i++ {
		m := newMailbox(fmt.Sprint("alice", i))
		w, _ := d.SwarmOf(m.id)
		if c.boxes[w.ID] != nil {
			continue
		}
		c.boxes[w.ID], c.seqs[w.ID] = m, make(map[int]envelope.Seq)
		m.genesis(t, c.nodes[0].node)
		for j := range damagedMessages {
			c.seqs[w.ID][j] = m.send(t, c.nodes[0].node, j)
		}
	}
	c.hurt = c.nodes[2]
	c.hurt.crash()
	return c
}

// heal starts the damaged node and wants it to become whole without a hand, and to count: with another node
// gone, everything that was acknowledged is there and more is taken.
func (c *damagedCluster) heal(t *testing.T) {
	t.Helper()
	c.hurt.start()
	c.waitReady()
	waitVoters(t, c.nodes[0].node, c.hurt.node)
	for id, m := range c.boxes {
		checkAll(t, m.fetch(t, c.hurt.node, c.seqs[id][damagedMessages-1]), c.seqs[id])
	}
	c.nodes[1].crash()
	for id, m := range c.boxes {
		seq := m.sendUntilDone(t, c.hurt.node, damagedMessages)
		checkAll(t, m.fetch(t, c.hurt.node, seq), c.seqs[id])
	}
}

func TestReplicasThatAreGoneAreRebuilt(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	for name, gone := range map[string][]string{
		"all swarms":    {"swarms"},
		"one swarm":     {"swarms/2"},
		"one log":       {"swarms/2/raft"},
		"one store":     {"swarms/2/mail"},
		"the directory": {"directory"},
		"all but whose": {"swarms", "directory", "directory.bin", supervisor.MetaFile},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			testenv.Bubble(t, func(t *testing.T) {
				c := newDamagedCluster(t)
				for _, g := range gone {
					if err := os.RemoveAll(filepath.Join(c.hurt.cfg.Dir, g)); err != nil {
						t.Fatal(err)
					}
				}
				// as the process leaves it that claimed the directory
				if err := os.WriteFile(filepath.Join(c.hurt.cfg.Dir, "node.json"), nil, 0o600); err != nil {
					t.Fatal(err)
				}
				c.heal(t)
			})
		})
	}
}

func TestDamagedStoresAreRebuilt(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, harm := range map[string]func(b []byte) []byte{
		"empty":      func([]byte) []byte { return nil },
		"cut":        func(b []byte) []byte { return b[:len(b)/2] },
		"meta pages": func(b []byte) []byte { clear(b[:2*os.Getpagesize()]); return b },
		"bits": func(b []byte) []byte {
			for i := 3 * os.Getpagesize(); i < len(b); i += 1000 {
				b[i] ^= 4
			}
			return b
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			testenv.Bubble(t, func(t *testing.T) {
				c := newDamagedCluster(t)
				path := filepath.Join(c.hurt.cfg.Dir, "swarms", "1", "mail", "mailboxes.db")
				b, err := os.ReadFile(path)
				if err != nil {
					t.Fatal(err)
				}
				if err := os.WriteFile(path, harm(b), 0o600); err != nil {
					t.Fatal(err)
				}
				c.heal(t)
			})
		})
	}
}

func TestReplicaStaysStoppedUntilOthersCanRebuildIt(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c := newDamagedCluster(t)
		if err := os.RemoveAll(filepath.Join(c.hurt.cfg.Dir, "swarms", "2")); err != nil {
			t.Fatal(err)
		}
		c.nodes[1].crash() // so that nobody can take the replica in
		c.hurt.start()
		c.waitForProblem(t, c.nodes[0].node, "swarm 2: its replica here is stopped")
		time.Sleep(time.Minute)
		if k, _ := c.hurt.node.sup.Meta().Get(2); k.Times > 0 {
			t.Error("the replica has given up its name")
		}
		c.nodes[1].start()
		c.waitForProblem(t, c.nodes[0].node, "swarm 2: its replica here was damaged")
		c.waitReady()
	})
}

// One flipped bit anywhere in a stopped follower's log loses nothing, also when that follower leads next.
func TestFlippedBitsInALogLoseNothing(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	for seed := range uint64(6) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			testenv.LongExcept(t, "0", "1")
			t.Parallel()
			testenv.Bubble(t, func(t *testing.T) {
				c := newDamagedCluster(t)
				random := rand.New(rand.NewPCG(seed, 0))
				for swarm := 1; swarm <= 3; swarm++ {
					files, err := filepath.Glob(filepath.Join(c.hurt.cfg.Dir, "swarms", fmt.Sprint(swarm),
						"raft", "log", "*"))
					if err != nil || len(files) == 0 {
						t.Fatalf("got log files %v, %v", files, err)
					}
					path := files[random.IntN(len(files))]
					b, err := os.ReadFile(path)
					if err != nil {
						t.Fatal(err)
					}
					b[random.IntN(max(1, len(bytes.TrimRight(b, "\x00"))))] ^= 1 << random.IntN(8)
					if err := os.WriteFile(path, b, 0o600); err != nil {
						t.Fatal(err)
					}
				}
				c.heal(t)
				for id := ident.SwarmID(1); id <= 3; id++ {
					c.lead(t, id)
					m := c.boxes[id]
					seq := m.sendUntilDone(t, c.hurt.node, damagedMessages+1)
					checkAll(t, m.fetch(t, c.nodes[0].node, seq), c.seqs[id])
					c.sameState(t, id)
				}
			})
		})
	}
}

// sameState waits until the two replicas that run have applied the same entries, and wants the same state.
func (c *damagedCluster) sameState(t *testing.T, id ident.SwarmID) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	a, b := c.hurt.node.swarms.Replica(id).Store(), c.nodes[0].node.swarms.Replica(id).Store()
	for {
		before, _ := a.Applied()
		digestA, errA := a.Digest()
		digestB, errB := b.Digest()
		afterA, _ := a.Applied()
		afterB, _ := b.Applied()
		if digestA == digestB && errors.Join(errA, errB) == nil {
			return
		}
		if settled := before == afterA && afterA == afterB; settled && ctx.Err() != nil {
			t.Fatalf("swarm %s: after entry %d replicas have digests %x and %x, %v, %v", id, afterA, digestA,
				digestB,
				errA, errB)
		}
		retry.Wait(ctx, nil, 10*time.Millisecond)
	}
}

// lead waits until the node that was damaged leads a swarm.
func (c *damagedCluster) lead(t *testing.T, id ident.SwarmID) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	for !c.hurt.node.swarms.Replica(id).Raft().IsLeader() {
		if r := c.nodes[0].node.swarms.Replica(id); r.Raft().IsLeader() {
			_ = r.Raft().TransferLeadership(ctx)
		}
		if ctx.Err() != nil {
			t.Fatalf("swarm %s: the node that was damaged never leads", id)
		}
		retry.Wait(ctx, nil, 10*time.Millisecond)
	}
}

// A replica whose state is wrong, with right checksums everywhere, is found by comparing.
func TestReplicaWithAnotherStateIsRebuilt(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c := newDamagedCluster(t)
		s, err := mailstore.Open(filepath.Join(c.hurt.cfg.Dir, "swarms", "1", "mail"), mailstore.Options{})
		if err != nil {
			t.Fatal(err)
		}
		index, term := s.Applied()
		for i := range uint64(12) { // it leaves out what these entries say
			s.ApplyBatch([]mailstore.Batch{{Index: index + 1 + i, Term: max(term, 1)}})
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		c.hurt.start()
		for rebuilt := false; !rebuilt; retry.Wait(t.Context(), nil, 10*time.Millisecond) {
			k, _ := c.hurt.node.sup.Meta().Get(1)
			rebuilt = k.Times > 0
		}
		c.hurt.crash()
		c.heal(t)
	})
}

// With most replicas of a swarm lost nothing is made from nothing: the cluster says so, and goes on from the
// copy that the operator accepts.
func TestOperatorAcceptsTheLastCopy(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	for name, harm := range map[string]func(dir string) error{
		"whole": func(string) error { return nil },
		"damaged": func(dir string) error {
			return os.Truncate(filepath.Join(dir, "swarms", "1", "raft", "log", "wal-meta.db"), 10)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			testenv.Bubble(t, func(t *testing.T) {
				c := newDamagedCluster(t)
				last := c.nodes[0]
				for _, n := range c.nodes {
					n.crash()
					if n != last {
						if err := os.RemoveAll(filepath.Join(n.cfg.Dir, "swarms", "1")); err != nil {
							t.Fatal(err)
						}
					}
				}
				if err := harm(last.cfg.Dir); err != nil {
					t.Fatal(err)
				}
				for _, n := range c.nodes {
					n.start()
				}
				c.waitForProblem(t, last.node, "swarm 1 rejects writes: most of its replicas")
				m, seqs := c.boxes[1], c.seqs[1]
				copied, err := last.node.AcceptCopy(t.Context(), 1, true)
				if err != nil || (copied.Damage != "") != (name == "damaged") || len(copied.Others) != 2 {
					t.Fatalf("dry run: got %+v, %v", copied, err)
				}
				if _, err := last.node.AcceptCopy(t.Context(), 1, false); err != nil {
					t.Fatal(err)
				}
				c.waitReady()
				for _, n := range c.nodes {
					waitVoters(t, last.node, n.node)
				}
				seq := m.sendUntilDone(t, c.nodes[1].node, damagedMessages)
				for _, n := range c.nodes {
					checkAll(t, m.fetch(t, n.node, seq), seqs)
				}
				if _, err := last.node.AcceptCopy(t.Context(), 1, false); !errors.Is(err, fault.Denied) {
					t.Errorf("swarm that has a leader: got %v, want denied", err)
				}
			})
		})
	}
}

// waitForProblem waits until a node's status has a problem that begins like this.
func (c *damagedCluster) waitForProblem(t *testing.T, n *Node, want string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	for {
		problems := n.Status(ctx).Problems
		if slices.ContainsFunc(problems, func(p Problem) bool { return strings.Contains(p.What, want) }) {
			return
		}
		if ctx.Err() != nil {
			t.Fatalf("got problems %q, want %q", problems, want)
		}
		retry.Wait(ctx, nil, 10*time.Millisecond)
	}
}
