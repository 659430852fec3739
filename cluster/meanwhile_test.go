package cluster

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"slices"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/internal/unixms"
)

// These tests hold each long operation in its middle, on slow lines, while users and the host go on.

var homeLine = memnet.Quality{Delay: 20 * time.Millisecond, Rate: memnet.Mbit, Queue: 200 * time.Millisecond}

// busyCluster has photos and texts, and remembers what it has acknowledged.
type busyCluster struct {
	*testCluster
	kept             []photo
	deleted, expired photo
	inbox            *mailbox
	texts            int
	began            time.Time
}

// preparation is the time from the start of a busyCluster until its operation begins. One photo expires a few seconds later.
const preparation = 2 * time.Minute

func startBusy(t *testing.T, nodes, swarms int) *busyCluster {
	c := &busyCluster{inbox: newMailbox("alice"), began: time.Now()}
	signers := 3
	if nodes < signers {
		signers = 1
	}
	c.testCluster = prepareCluster(t, nodes, signers, func(_ int, cfg *Config) {
		cfg.Swarms = swarms
		if swarms == 1 { // during a move, any snapshot would make the slower follower fetch it
			cfg.retainBytes = 1
		}
	})
	for _, n := range c.nodes {
		n.start()
	}
	c.waitReady()
	c.inbox.genesis(t, c.leaderOf(c.inbox))
	return c
}

// leaderOf returns a running replica of a mailbox, if possible its leader.
func (c *busyCluster) leaderOf(m *mailbox) *Node { return c.replicasOf(m)[0].node }

// fill stores the photos in the first slots, which swarm 1 has, and slows down the lines.
func (c *busyCluster) fill(t *testing.T) {
	var photos []photo
	for i := 0; len(photos) < largeState+2; i++ {
		if p := newPhoto(i); p.id.Slot() < 32 {
			photos = append(photos, p)
		}
	}
	c.kept, c.deleted, c.expired = photos[:largeState], photos[largeState], photos[largeState+1]
	for _, p := range photos {
		life := time.Hour
		if p == c.expired {
			life = preparation + 5*time.Second - time.Since(c.began)
		}
		if err := p.upload(t, c.leaderOf(p.mailbox), life); err != nil {
			t.Fatal(err)
		}
	}
	if err := c.leaderOf(c.deleted.mailbox).swarms.Replica(1).Raft().TakeSnapshot(t.Context()); err != nil {
		t.Fatal(err)
	}
	time.Sleep(preparation - time.Since(c.began))
	c.network.Shape(homeLine)
}

// loseSegments deletes the mail of swarm 1 on a node, which does not notice.
func (n *testNode) loseSegments(t *testing.T) {
	for _, path := range n.mailFiles(t, "segments/*") {
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
	}
}

// startRepair makes a node fetch all its mail.
func (n *testNode) startRepair(t *testing.T) {
	n.loseSegments(t)
	if err := n.node.swarms.Replica(1).Store().Survey(func(int) error { return nil }); err != nil {
		t.Fatal(err)
	}
}

func (n *testNode) repairs() bool { return n.node.swarms.Replica(1).Store().Healing() != "" }

// text stores a text, and returns the time until a majority of the replicas has it, which a client waits for.
func (c *busyCluster) text(t *testing.T) time.Duration {
	t.Helper()
	began := time.Now()
	seq := c.inbox.sendUntilDone(t, c.leaderOf(c.inbox), c.texts)
	c.texts++
	await(t, "a majority to apply the text", func() bool {
		d, _ := c.leaderOf(c.inbox).Directory()
		w, _ := d.SwarmOf(c.inbox.id)
		have := 0
		for _, n := range c.replicasOf(c.inbox) {
			if r := n.node.swarms.Replica(w.ID); r != nil {
				if box, _ := r.Store().Mailbox(c.inbox.id); box.Head >= seq {
					have++
				}
			}
		}
		return have > len(w.Replicas)/2
	})
	return time.Since(began)
}

// talk sends a text each second for a while, and requires each to take at most limit.
func (c *busyCluster) talk(t *testing.T, duration, limit time.Duration) {
	t.Helper()
	for began := time.Now(); time.Since(began) < duration; time.Sleep(time.Second) {
		if took := c.text(t); took > limit {
			t.Errorf("text %d took %v, want at most %v", c.texts, took, limit)
		}
	}
}

// deletePhoto deletes c.deleted as a client does.
func (c *busyCluster) deletePhoto(t *testing.T) {
	p := c.deleted
	await(t, "the deletion", func() bool {
		return p.do(t, c.leaderOf(p.mailbox), p.own, 0,
			envelope.DeleteBefore{Namespace: envelope.Blobs, Before: unixms.Of(time.Now())}).Err() == nil
	})
}

// wantKept requires every replica of a cluster to have the kept photos and the first texts, each once.
func (c *busyCluster) wantKept(t *testing.T, in *testCluster, texts int) {
	t.Helper()
	for _, p := range c.kept {
		wantChunks(t, in, p, photoChunks)
	}
	for _, n := range in.replicasOf(c.inbox) {
		got := c.inbox.fetch(t, n.node, 0)
		for i := range max(len(got), texts) {
			if i >= len(got) || !bytes.Equal(got[i].Body, body(i)) {
				t.Fatalf("got %d texts without text %d in its place, want at least %d", len(got), i, texts)
			}
		}
	}
}

func wantChunks(t *testing.T, in *testCluster, p photo, want int) {
	t.Helper()
	for _, n := range in.replicasOf(p.mailbox) {
		d, _ := n.node.Directory()
		w, _ := d.SwarmOf(p.id)
		if got := p.chunksInStore(t, n.node.swarms.Replica(w.ID).Store()); got != want {
			t.Errorf("node %d: got %d chunks of a photo, want %d", slices.Index(in.nodes, n), got, want)
		}
	}
}

// settle waits on fast lines until all operations have ended.
func (c *busyCluster) settle(t *testing.T) {
	t.Helper()
	c.network.Shape(memnet.Quality{})
	time.Sleep(15 * time.Second)
	await(t, "all operations to end", func() bool {
		d, _ := c.stayer(Removal{}).node.Directory()
		moves := slices.ContainsFunc(d.Swarms, func(w directory.Swarm) bool { return !w.Joining.IsZero() || !w.Leaving.IsZero() })
		return !moves && d.Moving == nil && !slices.ContainsFunc(c.nodes, func(n *testNode) bool {
			return n.node != nil && n.node.swarms.Replica(1) != nil && n.repairs()
		})
	})
	c.waitReady()
}

// startBackup opens a backup on a node. finish reads it, restores it, and checks the restored cluster.
func (c *busyCluster) startBackup(t *testing.T, n *testNode) (finish func() error) {
	texts := c.texts
	b := n.openBackup(t)
	var reading errgroup.Group
	reading.Go(func() error {
		defer b.Close()
		for i, w := range b.Swarms {
			state, err := io.ReadAll(w.State)
			if err != nil {
				return err
			}
			b.Swarms[i].State = bytes.NewReader(state)
		}
		return nil
	})
	return func() error {
		if err := reading.Wait(); err != nil {
			return err
		}
		restored := c.restore(t, b)
		defer restored.nodes[0].crash()
		c.wantKept(t, restored, texts)
		return nil
	}
}

// A longOperation takes about a minute. begin returns whether it still lasts, and optionally a check for its end.
type longOperation struct {
	name          string
	nodes, swarms int
	begin         func(t *testing.T, c *busyCluster) (lasts func() bool, check func())
}

func beginRepair(t *testing.T, c *busyCluster) (func() bool, func()) {
	c.fill(t)
	leader := c.replicasOf(c.inbox)[0]
	leader.startRepair(t)
	return leader.repairs, nil
}

var longOperations = []longOperation{
	{"repair of two", 2, 1, beginRepair},
	{"repair of three", 3, 1, beginRepair},
	{"repair beside a spare", 4, 1, beginRepair},
	{"catch-up", 3, 1, func(t *testing.T, c *busyCluster) (func() bool, func()) {
		behind := c.replicasOf(c.inbox)[2]
		behind.crash()
		c.fill(t)
		behind.start()
		return func() bool { return behind.node.Ready() != nil }, nil
	}},
	{"slot move", 3, 2, func(t *testing.T, c *busyCluster) (func() bool, func()) {
		c.fill(t)
		arrived := c.moveFirstSlots(t, 31)
		return func() bool {
			d, _ := c.nodes[0].node.Directory()
			return !arrived(d)
		}, nil
	}},
	{"drain", 4, 1, func(t *testing.T, c *busyCluster) (func() bool, func()) {
		c.fill(t)
		drained := c.replicasOf(c.inbox)[0]
		if err := c.order(Order{Verb: Drain, Node: drained.cfg.id()}); err != nil {
			t.Fatal(err)
		}
		return func() bool { return drained.node.swarms.Replica(1) != nil }, nil
	}},
	{"backup", 4, 1, func(t *testing.T, c *busyCluster) (func() bool, func()) {
		c.fill(t)
		i := slices.IndexFunc(c.nodes, func(n *testNode) bool { return n.node.swarms.Replica(1) == nil })
		finish := c.startBackup(t, c.nodes[i])
		lasts := func() bool {
			_, received := c.network.Host(fmt.Sprint(i)).Traffic()
			return received < largeState*photoBytes
		}
		return lasts, func() {
			if finish() != nil { // one of its two nodes has stopped, so the host runs it again
				saveBackup(t, c, c.stayer(Removal{}))
			}
		}
	}},
}

func saveBackup(t *testing.T, c *busyCluster, n *testNode) {
	if err := c.startBackup(t, n)(); err != nil {
		t.Fatal(err)
	}
}

// hostActions holds what the host does to a node meanwhile.
var hostActions = map[string]func(t *testing.T, c *busyCluster, n *testNode){
	"backup": saveBackup,
	"restart": func(_ *testing.T, _ *busyCluster, n *testNode) {
		n.crash()
		n.start()
	},
	"drain": func(t *testing.T, c *busyCluster, n *testNode) {
		if err := c.order(Order{Verb: Drain, Node: n.cfg.id()}); err != nil {
			t.Fatal(err)
		}
	},
	"remove": func(_ *testing.T, c *busyCluster, n *testNode) {
		c.remove(Removal{Nodes: []ident.NodeID{n.cfg.id()}}, 20*time.Minute)
		n.crash()
	},
}

// textLimit allows for a part of a file that crosses a line several times ahead of a text.
const textLimit = 6 * time.Second

func TestLongOperationsCostNoMail(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	for _, op := range longOperations {
		for action, act := range hostActions {
			for i := range op.nodes {
				t.Run(fmt.Sprintf("%s, %s %d", op.name, action, i), func(t *testing.T) {
					testenv.LongExcept(t, "repair_of_two,_remove_0", "repair_of_two,_remove_1", "repair_of_three,_backup_0",
						"catch-up,_remove_1", "slot_move,_backup_2", "drain,_restart_3", "backup,_drain_0")
					t.Parallel()
					testenv.Bubble(t, func(t *testing.T) {
						c := startBusy(t, op.nodes, op.swarms)
						lasts, check := op.begin(t, c)
						c.talk(t, 3*time.Second, textLimit)
						c.deletePhoto(t)
						c.talk(t, 10*time.Second, textLimit)
						if !lasts() {
							t.Fatal("the operation has ended: the test missed its case")
						}
						act(t, c, c.nodes[i])
						c.text(t) // it may wait for an election
						c.talk(t, 10*time.Second, textLimit)
						c.settle(t)
						c.wantKept(t, c.testCluster, c.texts)
						wantChunks(t, c.testCluster, c.deleted, 0)
						wantChunks(t, c.testCluster, c.expired, 0)
						if check != nil {
							check()
						}
					})
				})
			}
		}
	}
}
