package cluster

import (
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// The directory on the node's disk lists only machines that are gone. The operator gives it one gossip address.
func TestNodeThatMissedEveryReplacementReturns(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c, m := grownCluster(t, 3)
		away := c.nodes[2]
		away.crash()
		time.Sleep(10 * time.Second)
		if err := c.order(Order{Verb: Drain, Node: away.cfg.id()}); err != nil {
			t.Fatal(err)
		}
		c.growTo(6)
		c.remove(c.removal(false, 0, 1), 3*time.Minute) // less than a node follows one peer's directory
		for _, n := range c.nodes[:2] {
			n.crash()
		}

		away.cfg.Join = append(slices.Clip(away.cfg.Join), c.nodes[3].gossip)
		away.start()
		waitFor(t, away.node, func(d *directory.Directory) bool { return isRemoved(d, c.nodes[0].cfg.id()) },
			"the current directory")
		c.waitReady()
		c.holds(t, m, 1)

		away.crash()
		for _, b := range StoredClusterFile(c.file, away.cfg.Dir).Bootstrap {
			if b.NodeID == c.nodes[0].cfg.id() || b.NodeID == c.nodes[1].cfg.id() {
				t.Errorf("the stopped node's cluster file names the removed node %s", b.NodeID.Short())
			}
		}
		if len(StoredClusterFile(c.file, away.cfg.Dir).Bootstrap) < 3 {
			t.Error("the stopped node's cluster file lacks the new nodes")
		}
	})
}
