package supervisor

import (
	"bytes"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/consensus"
	"github.com/starling-swarm/starling/cluster/internal/peers"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/transport/wire"
)

const (
	// ReconfigureDelay is the delay between two steps of a change of members.
	ReconfigureDelay = 500 * time.Millisecond
	// CaughtUpLag is the most log entries that a learner may lag and still be promoted.
	CaughtUpLag   = 16
	ChangeTimeout = 10 * time.Second // for one change of a group's members
)

// Reconfigure takes one step towards the wanted members of a group that this node leads. It adds a missing
// member as a learner, promotes a learner that has caught up, and removes an unwanted member only when all
// wanted ones vote. more reports whether further steps are needed.
//
// A node that lost its data returns this way under its next incarnation, because a replica that has forgotten
// its votes must not vote under its old name. For the same reason Reconfigure fails with Stale if want has a
// name that the group has already replaced: it then comes from a directory that was lost in a rollback.
//
// basis is the directory from which want was taken, or nil if followers derive it from the group's own state.
func (sv *Supervisor) Reconfigure(ctx context.Context, id ident.SwarmID, g *consensus.Group,
	want []consensus.ServerID, basis *directory.Signed) (more bool, err error) {
	have, version, err := g.Servers()
	if err != nil {
		return true, err
	}
	if err := checkIncarnations(have, want); err != nil {
		return false, err
	}
	ctx, cancel := context.WithTimeout(ctx, ChangeTimeout)
	defer cancel()
	acceptable := func() bool {
		return sv.membersHaveDirectory(ctx, have) && (basis == nil || sv.MajorityHas(ctx, g, basis))
	}
	for _, w := range want {
		i := slices.IndexFunc(have, func(s consensus.Server) bool { return s.ID == w })
		switch {
		case i >= 0 && !have[i].NonVoter:
		case i >= 0 && !sv.caughtUp(ctx, id, g, w.Node, version):
			more = true
		case !acceptable():
			return true, nil
		default:
			return true, g.AddServer(ctx, consensus.Server{ID: w, NonVoter: i < 0}, version)
		}
	}
	if more {
		return true, nil
	}
	unwanted := slices.DeleteFunc(slices.Clone(have), func(s consensus.Server) bool {
		return slices.Contains(want, s.ID)
	})
	if len(unwanted) == 0 {
		return false, nil
	}
	next := sv.firstToRemove(ctx, unwanted)
	switch {
	case !acceptable():
		return true, nil
	case next.Node == sv.cfg.Self:
		// Transfer first, to avoid an election; the next leader removes this node.
		return true, g.TransferLeadership(ctx)
	}
	return true, g.RemoveServer(ctx, next, version)
}

// firstToRemove prefers a member that does not answer. The group might need the others for a majority until it is gone.
func (sv *Supervisor) firstToRemove(ctx context.Context, unwanted []consensus.Server) consensus.ServerID {
	last := len(unwanted) - 1
	for _, s := range unwanted[:last] {
		if !sv.cfg.Peers.Reachable(ctx, s.ID.Node) {
			return s.ID
		}
	}
	return unwanted[last].ID
}

// checkIncarnations fails if a wanted member has an earlier incarnation than one that the group has.
func checkIncarnations(have []consensus.Server, want []consensus.ServerID) error {
	for _, w := range want {
		for _, s := range have {
			if s.ID.Node == w.Node && s.ID.Incarnation > w.Incarnation {
				return fault.New(fault.Stale, "change members",
					"the directory lists incarnation %d of node %s, the group has %d", w.Incarnation,
					w.Node.Short(), s.ID.Incarnation)
			}
		}
	}
	return nil
}

// caughtUp reports whether a learner is close enough to the leader to be promoted. It must also have the entry
// at index added, the last change of members. Older entries may rest on directories that it never saw, and once it is a
// replica it accepts those only if other followers have them, of which there may be none.
func (sv *Supervisor) caughtUp(ctx context.Context, id ident.SwarmID, g *consensus.Group,
	node ident.NodeID, added uint64) bool {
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
	return slices.ContainsFunc(a.Groups, func(s wire.GroupStatus) bool {
		return s.Group == id && s.Last >= added && s.Applied+CaughtUpLag >= target
	})
}

// membersHaveDirectory reports whether every reachable member of a group has this node's directory. A member
// without it would reject the change of members and delay the entries behind it.
func (sv *Supervisor) membersHaveDirectory(ctx context.Context, members []consensus.Server) bool {
	ctx, cancel := context.WithTimeout(ctx, peers.Timeout)
	defer cancel()
	var nodes []ident.NodeID
	for _, s := range members {
		nodes = append(nodes, s.ID.Node)
	}
	return sv.cfg.Peers.AllHaveVersion(ctx, nodes, sv.cfg.View.Version())
}

// MajorityHas reports whether a majority of a group's voters, this one included, has exactly the given directory.
// A leader must check that before it proposes an entry that followers validate against their directory. Raft
// cannot withdraw an entry, so one that they reject stops the group unless they can elect another leader. Version
// numbers would not do, because a rollback reuses them.
func (sv *Supervisor) MajorityHas(ctx context.Context, g *consensus.Group, basis *directory.Signed) bool {
	ctx, cancel := context.WithCancel(ctx)
	var asking sync.WaitGroup
	defer asking.Wait()
	defer cancel()
	voters := Voters(g)
	same := make(chan bool, len(voters))
	for _, id := range voters {
		if id == sv.cfg.Self {
			same <- true
			continue
		}
		asking.Go(func() {
			theirs := sv.cfg.Peers.DirectoryOf(ctx, id)
			same <- theirs != nil && bytes.Equal(theirs.Body, basis.Body)
		})
	}
	count := 0
	for range voters {
		if <-same {
			count++
		}
		if count > len(voters)/2 {
			return true
		}
	}
	return false
}

// YieldIfClockWrong transfers the leadership of a group to a replica with a correct clock if this node's is
// wrong, and reports whether it did. If there is none, the node keeps leading and uses the majority's time.
func (sv *Supervisor) YieldIfClockWrong(ctx context.Context, g *consensus.Group) bool {
	if sv.cfg.Clock.IsWrong() {
		sv.cfg.Clock.Recompare(ctx, 0) // any of the clocks may just have been corrected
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
