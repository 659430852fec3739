package consensus

import (
	"time"

	"github.com/hashicorp/raft"

	"github.com/starling-swarm/starling/cluster/internal/disk"
)

// A leader whose disk hangs would stay the leader: Raft's main loop blocks on the log while its heartbeats
// continue. This file therefore transfers leadership from outside Raft. It asks the most up-to-date follower
// to start an election, and disconnects the replica until the disk responds. The pending write survives only
// if that follower has it.

// transferTimeout is how long a follower may take to confirm that it has started an election.
const transferTimeout = 500 * time.Millisecond

// watchDisk disconnects the replica while its disk hangs, and compacts its log while the disk is full.
func (g *Group) watchDisk() {
	for hung := false; ; {
		changes := g.cfg.Disk.Changes()
		if now := g.cfg.Disk.Hung() != nil; now != hung {
			hung = now
			if hung && g.raft.State() == raft.Leader {
				g.forceLeadershipTransfer()
			}
			g.stream.pause(hung)
			g.roleChanged()
		}
		if !hung && g.cfg.Disk.Room().Level >= disk.Full {
			if err := g.log.trim(); err != nil {
				g.cfg.Logger.Warn("cannot compact the log", "err", err)
			}
		}
		select {
		case <-changes:
		case <-g.ctx.Done():
			return
		}
	}
}

// forceLeadershipTransfer asks the followers in turn to start an election, until one does. Raft's own
// transfer would block on the disk.
func (g *Group) forceLeadershipTransfer() {
	for _, id := range g.trans.stats.furthest(g.otherVoters()) {
		answer := make(chan error, 1)
		g.spawn(func() {
			req := &raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax,
				ID: []byte(g.id()), Addr: []byte(g.id())}}
			answer <- g.trans.TimeoutNow(id, raft.ServerAddress(id), req, new(raft.TimeoutNowResponse))
		})
		select {
		case err := <-answer:
			if err == nil {
				return
			}
		case <-time.After(transferTimeout):
		case <-g.ctx.Done():
			return
		}
	}
}

// otherVoters returns the voters other than this replica.
func (g *Group) otherVoters() (out []raft.ServerID) {
	for _, s := range g.raft.GetConfiguration().Configuration().Servers {
		if s.Suffrage == raft.Voter && s.ID != g.id() {
			out = append(out, s.ID)
		}
	}
	return out
}
