package supervisor

import (
	"context"
	"slices"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/consensus"
	"github.com/starling-swarm/starling/cluster/internal/peers"
	"github.com/starling-swarm/starling/internal/ident"
)

const (
	// ReconfigureDelay is the delay between two steps of a change of members.
	ReconfigureDelay = 500 * time.Millisecond
	// CaughtUpLag is how far behind, in log entries, a learner may be to get a vote.
	CaughtUpLag   = 16
	ChangeTimeout = 10 * time.Second // for one change of a group's members
)

// Reconfigure brings the members of a group, which this node leads, one step nearer to what they should be: a
// missing one is added without a vote, one that has caught up gets its vote, and only when all wanted have
// theirs does one that is not wanted go. more says that there is something left to do.
//
// This is how a node that lost its data comes back: under its next incarnation, because a replica that forgot
// its votes must not vote under its old name.
func (sv *Supervisor) Reconfigure(ctx context.Context, id ident.SwarmID, g *consensus.Group,
	want []consensus.ServerID) (more bool, err error) {
	have, version, err := g.Servers()
	if err != nil {
		return true, err
	}
	ctx, cancel := context.WithTimeout(ctx, ChangeTimeout)
	defer cancel()
	for _, w := range want {
		i := slices.IndexFunc(have, func(s consensus.Server) bool { return s.ID == w })
		switch {
		case (i < 0 || have[i].NonVoter) && !sv.membersHaveDirectory(ctx, have):
			return true, nil
		case i < 0:
			return true, g.AddServer(ctx, consensus.Server{ID: w, NonVoter: true}, version)
		case have[i].NonVoter && sv.caughtUp(ctx, id, g, w.Node):
			return true, g.AddServer(ctx, consensus.Server{ID: w}, version)
		case have[i].NonVoter:
			more = true
		}
	}
	if more {
		return true, nil
	}
	for _, s := range have {
		switch {
		case slices.Contains(want, s.ID):
		case !sv.membersHaveDirectory(ctx, have):
			return true, nil
		case s.ID.Node == sv.cfg.Self:
			return true, g.TransferLeadership(ctx) // the next leader removes this node: nobody waits for an election
		default:
			return true, g.RemoveServer(ctx, s.ID, version)
		}
	}
	return false, nil
}

// caughtUp asks a learner how far it is.
func (sv *Supervisor) caughtUp(ctx context.Context, id ident.SwarmID, g *consensus.Group, node ident.NodeID) bool {
	p, err := sv.cfg.Peers.Peer(node)
	if err != nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, peers.Timeout)
	defer cancel()
	target := g.Stats().CommitIndex
	a, err := p.BriefStatus(ctx)
	if err != nil {
		return false
	}
	applied, known := peers.AppliedIn(a, id)
	return known && applied+CaughtUpLag >= target
}

// membersHaveDirectory reports whether every member of a group that answers knows the directory that this node has.
// Otherwise it would not understand a change of members, and hold up what follows it.
func (sv *Supervisor) membersHaveDirectory(ctx context.Context, members []consensus.Server) bool {
	ctx, cancel := context.WithTimeout(ctx, peers.Timeout)
	defer cancel()
	var nodes []ident.NodeID
	for _, s := range members {
		nodes = append(nodes, s.ID.Node)
	}
	return sv.cfg.Peers.AllHaveVersion(ctx, nodes, sv.cfg.View.Version())
}

// YieldIfClockWrong gives a group that this node leads to a replica whose clock is right, if this node's is not. Where
// there is none the node goes on: it stamps the majority's time. It reports whether another leads.
func (sv *Supervisor) YieldIfClockWrong(ctx context.Context, g *consensus.Group) bool {
	if sv.cfg.Clock.IsWrong() {
		sv.cfg.Clock.Recompare(ctx, 0) // it may just have been set right, or the others'
	}
	if !sv.cfg.Clock.IsWrong() {
		return false
	}
	right := sv.cfg.Clock.Agreeing()
	servers, _, err := g.Servers()
	if err != nil {
		return false
	}
	for _, s := range servers {
		if !s.NonVoter && s.ID.Node != sv.cfg.Self && slices.Contains(right, s.ID.Node) &&
			g.TransferLeadershipTo(ctx, s.ID.Node) == nil {
			return true
		}
	}
	return false
}
