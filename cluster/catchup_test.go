package cluster

import (
	"errors"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// startOneSwarm starts a cluster whose nodes all hold its only swarm. The mailbox has its certificate on disk, and
// message 0 only in the logs and in memory.
func startOneSwarm(t *testing.T, nodes int) (*testCluster, *mailbox) {
	c := prepareCluster(t, nodes, nodes, func(_ int, cfg *Config) { cfg.Swarms, cfg.Replication = 1, nodes })
	for _, n := range c.nodes {
		n.start()
	}
	c.waitReady()
	m := newMailbox("alice")
	m.genesis(t, c.nodes[0].node)
	for _, n := range c.nodes { // a node that stops flushes its memtable
		if err := n.leave(); err != nil {
			t.Fatal(err)
		}
		n.start()
		c.waitReady()
	}
	m.sendUntilDone(t, c.nodes[0].node, 0)
	time.Sleep(10 * time.Millisecond)
	return c, m
}

// readsOf returns a read that a replica may pass on and one that it must answer itself. Each reports whether the
// node has shown message i. An error other than Unavailable fails the test, and so does an answer without the message.
func (m *mailbox) readsOf(t *testing.T, n *Node, i int) []func() bool {
	read := func(op envelope.Op, found func(envelope.Result) bool) func() bool {
		return func() bool {
			resp := m.do(t, n, m.own, 0, op)
			if errors.Is(resp.Err(), fault.Unavailable) {
				return false
			}
			if resp.Err() != nil || !found(resp.Results[0]) {
				t.Errorf("%T: got %v and no message %d, want the message or unavailable", op, resp.Err(), i)
			}
			return true
		}
	}
	hash := envelope.HashOf(m.id, envelope.Inbox, [envelope.KeySize]byte{}, body(i))
	return []func() bool{
		read(envelope.Retrieve{Namespaces: []envelope.Namespace{envelope.Inbox}},
			func(r envelope.Result) bool { return len(r.Envelopes) > i }),
		read(envelope.Has{Namespace: envelope.Inbox, Hash: hash}, func(r envelope.Result) bool { return r.Existed }),
	}
}

// wantNothingOlder reads at each node from now on until it answers, and requires message i in that answer.
func (m *mailbox) wantNothingOlder(t *testing.T, i int, nodes ...*testNode) {
	var readers sync.WaitGroup
	for _, n := range nodes {
		for _, read := range m.readsOf(t, n.node, i) {
			readers.Go(func() {
				for began := time.Now(); !read(); time.Sleep(10 * time.Millisecond) {
					if time.Since(began) > patience {
						t.Error("the node does not answer")
						return
					}
				}
			})
		}
	}
	readers.Wait()
}

func TestRestartedReplicaServesNothingOlder(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c, m := startOneSwarm(t, 3)
		c.network.Shape(memnet.Quality{Delay: 20 * time.Millisecond})
		follower := func() *testNode { return c.replicasOf(m)[1] }

		t.Log("a killed follower")
		n := follower()
		n.crash()
		n.start()
		m.wantNothingOlder(t, 0, n)

		t.Log("a follower that was stopped and has missed a message")
		n = follower()
		if err := n.leave(); err != nil {
			t.Fatal(err)
		}
		m.sendUntilDone(t, c.replicasOf(m)[0].node, 1)
		n.start()
		m.wantNothingOlder(t, 1, n)

		t.Log("a follower that has lost its mailboxes, but not its log")
		n = follower()
		n.crash()
		if err := os.RemoveAll(filepath.Join(n.cfg.Dir, "swarms", "1", "mail")); err != nil {
			t.Fatal(err)
		}
		n.start()
		m.wantNothingOlder(t, 1, n)

		t.Log("all replicas, whose new leader replays its log too")
		m.sendUntilDone(t, c.replicasOf(m)[0].node, 2)
		for _, n := range c.nodes {
			n.crash()
		}
		for _, n := range c.nodes {
			n.start()
		}
		m.wantNothingOlder(t, 2, c.nodes...)
	})
}

func TestOnlyNodeServesNothingOlderAfterAKill(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c, m := startOneSwarm(t, 1)
		n := c.nodes[0]
		n.crash()
		n.start()
		m.wantNothingOlder(t, 0, n)
		m.subscribe(t, n.node, 0).next(t, 0)
	})
}

func TestWithoutAMajorityOnlyAReplicaThatHasCaughtUpAnswers(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c, m := startOneSwarm(t, 3)
		replicas := c.replicasOf(m)
		last := replicas[2]
		replicas[0].crash()
		replicas[1].crash()
		time.Sleep(10 * time.Second)
		for _, read := range m.readsOf(t, last.node, 0) {
			if !read() {
				t.Error("the replica that kept running does not answer")
			}
		}

		last.crash()
		last.start()
		time.Sleep(10 * time.Second)
		for _, read := range m.readsOf(t, last.node, 0) {
			if read() {
				t.Error("the restarted replica answers, although it cannot know what it has missed")
			}
		}
		subscriber := m.subscribe(t, last.node, 0)
		replicas[1].start()
		m.wantNothingOlder(t, 0, last)
		subscriber.next(t, 0)
	})
}
