package consensus

import (
	"time"

	"github.com/hashicorp/raft"

	"github.com/starling-swarm/starling/cluster/internal/disk"
)

// A leader whose disk hangs stays the leader: Raft waits for its own log before it looks at anything else,
// while its heartbeats go on by themselves. So the replica is led from outside then: it asks the follower
// that is furthest to stand for election, and nobody hears it any more until the disk answers. What it was
// writing counts only if that follower has it.

// transferTimeout is how long a follower may take to say that it stands.
const transferTimeout = 500 * time.Millisecond

// watchDisk keeps the replica silent while its disk hangs, and its log short while the disk is full.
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

// forceLeadershipTransfer asks one follower after the other to stand for election, until one says that it
// does. Raft's own transfer of leadership would wait for the disk.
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

// otherVoters are the voters besides this replica.
func (g *Group) otherVoters() (out []raft.ServerID) {
	for _, s := range g.raft.GetConfiguration().Configuration().Servers {
		if s.Suffrage == raft.Voter && s.ID != g.id() {
			out = append(out, s.ID)
		}
	}
	return out
}
