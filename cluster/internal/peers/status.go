package peers

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/transport/wire"
)

// Timeout bounds how long Status waits for a node that does not answer.
const Timeout = 2 * time.Second

// Ask calls status on each of the given nodes except this one, and returns the answers that arrive.
func (c *Client) Ask(ctx context.Context, nodes []ident.NodeID,
	status func(wire.Peer, context.Context) (*wire.NodeStatus, error)) map[ident.NodeID]*wire.NodeStatus {
	var mu sync.Mutex
	var wg sync.WaitGroup
	answers := make(map[ident.NodeID]*wire.NodeStatus)
	for _, id := range nodes {
		if id == c.cfg.Self {
			continue
		}
		wg.Go(func() {
			p, err := c.Peer(id)
			if err != nil {
				return
			}
			a, err := status(p, ctx)
			if fault.KindOf(err) == fault.Denied { // this node may have been removed
				c.FetchFrom(ctx, id)
			}
			if err != nil {
				return
			}
			d, _ := c.cfg.View.Current()
			c.cfg.Cache.Record(d, id, a)
			mu.Lock()
			defer mu.Unlock()
			answers[id] = a
		})
	}
	wg.Wait()
	return answers
}

// GroupStatuses calls status on the replicas of a group, except this one and the leader, and returns their
// reports on the group.
func (c *Client) GroupStatuses(id ident.SwarmID, replicas []ident.NodeID, leader ident.NodeID,
	status func(wire.Peer, context.Context) (*wire.NodeStatus, error)) map[ident.NodeID]wire.GroupStatus {
	out := make(map[ident.NodeID]wire.GroupStatus)
	ctx, cancel := context.WithTimeout(context.Background(), Timeout)
	defer cancel()
	for node, a := range c.Ask(ctx, replicas, status) {
		for _, g := range a.Groups {
			if g.Group == id && node != leader {
				out[node] = g
			}
		}
	}
	return out
}

// SharedStatus is Peer.BriefStatus with concurrent calls merged into one. Callers must not modify the result.
func (c *Client) SharedStatus(p wire.Peer, ctx context.Context) (*wire.NodeStatus, error) {
	peer := fmt.Sprintf("%p", p.Conn) // there is one connection for each peer
	s, err, _ := c.asking.Do(peer, func() (any, error) { return p.BriefStatus(ctx) })
	return s.(*wire.NodeStatus), err
}

// Reachable reports whether a node is this one or answers a call.
func (c *Client) Reachable(ctx context.Context, id ident.NodeID) bool {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	return id == c.cfg.Self || c.Ask(ctx, []ident.NodeID{id}, wire.Peer.BriefStatus)[id] != nil
}

// AllHaveVersion reports whether all reachable nodes have a version of the directory.
func (c *Client) AllHaveVersion(ctx context.Context, nodes []ident.NodeID, version uint64) bool {
	for _, a := range c.Ask(ctx, nodes, wire.Peer.BriefStatus) {
		if a.DirectoryVersion < version {
			return false
		}
	}
	return true
}

// GroupIn returns the report on a group in a node's status, which may be nil.
func GroupIn(a *wire.NodeStatus, id ident.SwarmID) (g wire.GroupStatus, known bool) {
	if a == nil {
		return g, false
	}
	i := slices.IndexFunc(a.Groups, func(g wire.GroupStatus) bool { return g.Group == id })
	if i < 0 {
		return g, false
	}
	return a.Groups[i], true
}
