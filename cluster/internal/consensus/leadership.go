package consensus

import (
	"context"

	"github.com/hashicorp/raft"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// IsLeader reports whether this replica leads. A new leader may not have applied all committed entries yet,
// so call Barrier before serving from its state.
func (g *Group) IsLeader() bool {
	return g.raft.State() == raft.Leader && g.Fatal() == nil && g.cfg.Disk.Hung() == nil
}

// Leader returns the node that leads, as far as this replica knows.
func (g *Group) Leader() (ident.NodeID, bool) {
	_, text := g.raft.LeaderWithID()
	id, err := ParseServerID(string(text))
	return id.Node, err == nil
}

// LeaderChanges returns a channel that is closed when the leader or this replica's role next changes. Call it
// before Leader or IsLeader.
func (g *Group) LeaderChanges() <-chan struct{} { return g.changed.Watch() }

// Barrier returns once this replica, which must lead, has applied everything committed before the call.
func (g *Group) Barrier(ctx context.Context) error {
	return g.await(ctx, "wait for barrier in", g.raft.Barrier(0))
}

// TransferLeadership transfers leadership to the most up-to-date follower.
func (g *Group) TransferLeadership(ctx context.Context) error {
	return g.await(ctx, "transfer leadership of", g.raft.LeadershipTransfer())
}

// TransferLeadershipTo transfers leadership to a node's replica. Errors: Unavailable.
func (g *Group) TransferLeadershipTo(ctx context.Context, to ident.NodeID) error {
	for _, id := range g.otherVoters() {
		if nodeOf(id) == to {
			return g.await(ctx, "transfer leadership of",
				g.raft.LeadershipTransferToServer(id, raft.ServerAddress(id)))
		}
	}
	return fault.New(fault.Unavailable, g.op("transfer leadership of"), "node %s has no vote", to.Short())
}

// roleChanged wakes the waiters of LeaderChanges.
func (g *Group) roleChanged() {
	g.unquiesce()
	_, leader := g.raft.LeaderWithID()
	g.mu.Lock()
	defer g.mu.Unlock()
	if leader != "" {
		g.lastLeader = leader
	}
	g.changed.Fire()
}
