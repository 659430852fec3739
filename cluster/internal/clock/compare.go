package clock

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/peers"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/transport/wire"
)

// Run compares clocks until ctx ends.
func (c *Clock) Run(ctx context.Context) error {
	pause := 10 * time.Millisecond
	for ctx.Err() == nil {
		viewed := c.cfg.View.Changes()
		if c.compare(ctx) {
			c.waitNextRound(ctx)
			continue
		}
		select {
		case <-viewed:
		case <-c.wanted:
		case <-time.After(pause):
		case <-ctx.Done():
		}
		pause = retry.Double(pause, 0, MinInterval)
	}
	return nil
}

// compare asks the other nodes for the time, and reports whether all nodes of the cluster agree.
func (c *Clock) compare(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, peers.Timeout)
	defer cancel()
	nodes, complete := c.cfg.View.SignerNodes(), false
	if d, _ := c.cfg.View.Current(); d != nil {
		complete = len(d.Swarms) > 0 // until then, more nodes are expected
		for i := range d.Nodes {
			if id := d.Nodes[i].ID; d.Nodes[i].State != directory.Removed && !slices.Contains(nodes, id) {
				nodes = append(nodes, id)
			}
		}
	}
	c.mu.Lock()
	c.begun++
	c.mu.Unlock()
	at, wall := time.Now(), c.wall()
	answers := c.cfg.Peers.Ask(ctx, nodes, func(p wire.Peer, ctx context.Context) (*wire.NodeStatus, error) {
		asked := time.Since(at)
		a, err := p.BriefStatus(ctx)
		if err == nil { // assume that the peer read its clock halfway through the call
			a.Now = a.Now.Add(-(asked + time.Since(at)) / 2)
		}
		return a, err
	})
	ahead := map[ident.NodeID]time.Duration{c.cfg.Self: 0}
	for id, a := range answers {
		ahead[id] = a.Now.Sub(wall)
	}
	return c.update(ahead, len(nodes), at, wall) && complete
}

// Agreeing returns the nodes in the last majority.
func (c *Clock) Agreeing() []ident.NodeID {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.agreeing
}

// Problems reports a wrong machine clock, or the lack of a majority.
func (c *Clock) Problems() []string {
	c.mu.Lock()
	differ, all := c.differ, c.all
	c.mu.Unlock()
	if ahead, _ := c.Offset(); ahead.Abs() > Tolerance {
		return []string{fmt.Sprintf("its clock is %s the other nodes': set it (timedatectl set-ntp "+
			"true); until then it uses their time and does not lead", FormatOffset(ahead))}
	}
	if differ != nil && !all {
		return []string{fmt.Sprintf("no majority agrees on the time: %v: set all clocks (timedatectl "+
			"set-ntp true)", differ)}
	}
	return nil
}
