package consensus

import (
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/starling-swarm/starling/internal/ident"
)

// Fatal returns the failed write that stopped this replica, or nil.
func (g *Group) Fatal() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.fatal
}

// Problems returns this replica's known problems: a failed write, a recently rejected leader, a committed
// entry that did not decode, a follower that rejects snapshots, or a peer with implausible terms.
func (g *Group) Problems() (out []error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if r := g.leader.refused; time.Now().Before(r.until) {
		out = append(out, fmt.Errorf("rejected data from the leader, node %s: %w", nodeOf(r.leader).Short(),
			r.err))
	}
	if time.Now().Before(g.badAnswer.until) {
		out = append(out, g.badAnswer.err)
	}
	for _, err := range []error{g.fatal, g.undecodable} {
		if err != nil {
			out = append(out, err)
		}
	}
	return append(out, g.snapshotFailuresLocked()...)
}

// Stats describes a replica at one moment. The indexes are for operators and tests.
type Stats struct {
	Role                                  string // follower, candidate, leader, shutdown
	Leader                                ident.NodeID
	Term, LastIndex, CommitIndex, Applied uint64
	FirstIndex                            uint64
	Queued                                int    // bytes of queued commands
	Commands, Entries                     uint64 // committed by this replica as leader
	Servers                               []Server
}

// Stats returns the replica's current statistics.
func (g *Group) Stats() Stats {
	s := Stats{
		Role: roleNames[g.raft.State()], Term: g.raft.CurrentTerm(), LastIndex: g.raft.LastIndex(),
		CommitIndex: g.raft.CommitIndex(), Commands: g.commands.Load(), Entries: g.entries.Load(),
	}
	s.Leader, _ = g.Leader()
	s.Applied, _ = g.cfg.FSM.Applied()
	s.FirstIndex, _ = g.log.FirstIndex()
	g.mu.Lock()
	s.Queued = g.batching.queued
	g.mu.Unlock()
	s.Servers, _, _ = g.Servers()
	return s
}

var roleNames = map[raft.RaftState]string{
	raft.Follower: "follower", raft.Candidate: "candidate", raft.Leader: "leader", raft.Shutdown: "shutdown",
}
