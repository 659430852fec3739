package starlingtest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/lab/scenario"
	"github.com/starling-swarm/starling/internal/node"
)

// restartTime keeps two runs of a node apart in fake time. The directory ignores a registration in the millisecond of the last.
const restartTime = 50 * time.Millisecond

// Leader returns the number of the node that leads the swarm with the mailbox of an account or a group. It waits until
// there is one. Nodes are numbered from 1.
//
// Leader, StopNode and StartNode fail on a cluster of Config.File.
func (c *Cluster) Leader(peer client.Peer) int {
	c.t.Helper()
	var index int
	c.must(c.onNodes(func(ctx context.Context) (err error) {
		index, err = scenario.LeaderOf(ctx, c.embedded, peer)
		return err
	}))
	return index + 1
}

// StopNode turns node n off without warning, as kill -9 does. It does nothing if the node is off. A mailbox has three
// replicas, and is unavailable while two of them are off.
func (c *Cluster) StopNode(n int) {
	c.t.Helper()
	c.must(c.onNodes(func(context.Context) error {
		running, err := c.isRunning(n)
		if err != nil || !running {
			return err
		}
		return c.embedded.Crash(n - 1)
	}))
}

// StartNode turns node n on again, with its data. It does nothing if the node is on. If no other node is off and
// there is no partition, it waits until all are ready.
func (c *Cluster) StartNode(n int) {
	c.t.Helper()
	c.must(c.onNodes(func(ctx context.Context) error {
		running, err := c.isRunning(n)
		if err != nil || running {
			return err
		}
		time.Sleep(restartTime)
		if err := c.embedded.Start(n - 1); err != nil {
			return err
		}
		if c.network != nil && len(c.network.sides) > 0 {
			return nil
		}
		if slices.ContainsFunc(c.embedded.Nodes(), func(n node.EmbeddedNode) bool { return !n.Running }) {
			return nil
		}
		return c.embedded.WaitReady(ctx)
	}))
}

func (c *Cluster) onNodes(do func(context.Context) error) error {
	if c.embedded == nil {
		return errors.New("the nodes of a cluster file are not in this process: leave Config.File empty to control them")
	}
	return c.within(c.cfg.Timeout, do)
}

func (c *Cluster) isRunning(n int) (bool, error) {
	nodes := c.embedded.Nodes()
	if n < 1 || n > len(nodes) {
		return false, fmt.Errorf("there is no node %d: want 1 to %d", n, len(nodes))
	}
	return nodes[n-1].Running, nil
}
