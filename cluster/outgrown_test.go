package cluster

import (
	"errors"
	"path/filepath"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// restoreFounder grows a cluster to the given number of nodes, and restores the founder from an image made when
// there were nodesInImage. Message 0 was sent after the image was made, and message 1 to the restored founder.
func restoreFounder(t *testing.T, nodesInImage, nodes int) (*testCluster, *mailbox) {
	c, m := startFounder(t)
	founder := c.nodes[0]
	c.growTo(nodesInImage)
	founder.crash()
	image := filepath.Join(t.TempDir(), "image")
	copyDir(t, image, founder.cfg.Dir)
	founder.start()
	c.waitReady()
	c.growTo(nodes)
	m.sendUntilDone(t, founder.node, 0)
	time.Sleep(time.Second) // all replicas have the message

	// A founder that hears from the others before it has elected itself simply catches up.
	for _, n := range c.nodes {
		n.crash()
	}
	copyDir(t, founder.cfg.Dir, image)
	founder.start()
	time.Sleep(10 * time.Second)
	if nodesInImage == 1 {
		m.send(t, founder.node, 1)
	}
	for _, n := range c.nodes[1:] {
		n.start()
	}
	return c, m
}

// startFounder starts a cluster of one node that grows, with one mailbox.
func startFounder(t *testing.T) (*testCluster, *mailbox) {
	c := prepareCluster(t, 1, 1, func(_ int, cfg *Config) {
		cfg.Swarms, cfg.Params.Options = 1, directory.GrowingOptions()
	})
	m := newMailbox("alice")
	c.nodes[0].start()
	c.waitReady()
	m.genesis(t, c.nodes[0].node)
	return c, m
}

// growTo lets nodes join until there are that many, and waits until nothing moves.
func (c *testCluster) growTo(nodes int) {
	time.Sleep(10 * time.Second) // the directory elects its leader
	for len(c.nodes) < nodes {
		c.joins()
	}
	time.Sleep(15 * time.Second)
	waitFor(c.t.(*testing.T), c.nodes[nodes-1].node,
		func(d *directory.Directory) bool { return atRest(d) && d.Moving == nil }, "the cluster to settle")
}

// wantEnd fails unless the node stops by itself with the given error within 15 s.
func (n *testNode) wantEnd(want error) {
	n.c.t.Helper()
	select {
	case err := <-n.done:
		if !errors.Is(err, want) {
			n.c.t.Fatalf("got %v, want %v", err, want)
		}
	case <-time.After(15 * time.Second):
		n.c.t.Fatalf("the node still runs, want %v", want)
	}
	n.crash()
}

func TestFounderOlderThanTheClustersGrowthIsRebuilt(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	for name, nodesInImage := range map[string]int{"knows no other node": 1, "knows another node": 2} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			testenv.Bubble(t, func(t *testing.T) {
				c, m := restoreFounder(t, nodesInImage, 3)
				founder := c.nodes[0]
				founder.wantEnd(ErrRestart)
				founder.start()
				c.waitReady()
				time.Sleep(2 * time.Minute)
				if nodesInImage == 1 {
					waitProblem(t, founder.node, "messages stored again: 1, refused: 0")
				} else {
					m.sendUntilDone(t, founder.node, 1)
				}
				c.nodes[1].crash() // so that the founder's new replica has to vote
				last := m.sendUntilDone(t, founder.node, 2)
				if got := m.fetch(t, founder.node, last); len(got) != 3 {
					t.Errorf("got %d messages, want 3", len(got))
				}
			})
		})
	}
}

func TestFounderOlderThanTheSecondNodeStops(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c, _ := restoreFounder(t, 1, 2)
		c.nodes[0].wantEnd(ErrOutgrown)
	})
}
