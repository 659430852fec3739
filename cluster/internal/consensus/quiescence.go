package consensus

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// Raft gives each follower of each group two timers and a heartbeat of its own, so a node with many groups is
// never idle. A group whose log has stood still for a while therefore rests (CockroachDB calls it quiescence,
// TiKV hibernation):
//
//   - all resting groups of a node send their heartbeats at the same instants, and those to one node travel
//     in one message (heartbeats.go); Raft's own timer for them is set so late that it only fires if that
//     fails;
//   - the leader no longer looks for what a follower has not been told (pipeline.go).
//
// Followers and the leader's lease go by heartbeats as ever, so a leader that is lost is noticed as soon. An
// entry, a change of role, or a follower that is not quick to say that it has all ends the rest.

// quiesceAfter is for how many beats nothing must have happened.
const quiesceAfter = 5

// quiescence says whether a group rests.
type quiescence struct {
	mu        sync.Mutex
	ended     chan struct{} // closed when the rest ends; nil: the group does not rest
	idleTicks int           // beats since something happened
	last      uint64        // entry of the log at the last beat
}

// quiescedInterval is the time between two heartbeats of a resting group: one may be lost within the lease.
func (c *Config) quiescedInterval() time.Duration { return c.LeaseTimeout * 2 / 5 }

// runQuiescence lets the group rest when it can, and has its heartbeats sent then.
func (g *Group) runQuiescence() {
	defer g.unquiesce()
	every := g.cfg.quiescedInterval()
	tick := time.NewTimer(every)
	defer tick.Stop()
	for {
		changes := g.LeaderChanges()
		if tick.Stop(); g.raft.State() == raft.Leader {
			tick.Reset(every - time.Since(g.cfg.Mux.created)%every)
		}
		select {
		case <-tick.C:
			if g.tickQuiescence() {
				g.raft.VerifyLeader() // is Raft's way to send heartbeats now; the lease sees to the answer
			}
		case <-changes:
		case <-g.ctx.Done():
			return
		}
	}
}

// tickQuiescence counts a beat, and reports whether the group rests from it on.
func (g *Group) tickQuiescence() bool {
	r, last := &g.quiescence, g.raft.LastIndex()
	r.mu.Lock()
	defer r.mu.Unlock()
	if last != r.last || g.raft.CommitIndex() != last || g.raft.State() != raft.Leader {
		r.last = last
		g.unquiesceLocked()
	}
	if r.idleTicks++; r.idleTicks > quiesceAfter && r.ended == nil {
		r.ended = make(chan struct{})
		// Raft sends after a tenth to a fifth of it.
		g.setTimeouts(11*g.cfg.quiescedInterval(), 11*g.cfg.quiescedInterval())
	}
	return r.ended != nil
}

// quiesced returns a channel that is closed when the group's rest ends; nil: it does not rest.
func (g *Group) quiesced() <-chan struct{} {
	g.quiescence.mu.Lock()
	defer g.quiescence.mu.Unlock()
	return g.quiescence.ended
}

// unquiesce ends a rest, or puts the next one off.
func (g *Group) unquiesce() {
	g.quiescence.mu.Lock()
	defer g.quiescence.mu.Unlock()
	g.unquiesceLocked()
}

func (g *Group) unquiesceLocked() {
	r := &g.quiescence
	if r.idleTicks = 0; r.ended != nil {
		close(r.ended)
		r.ended = nil
		g.setTimeouts(g.cfg.HeartbeatTimeout, g.cfg.ElectionTimeout)
	}
}

func (g *Group) setTimeouts(heartbeat, election time.Duration) {
	c := g.raft.ReloadableConfig()
	c.HeartbeatTimeout, c.ElectionTimeout = heartbeat, election
	_ = g.raft.ReloadConfig(c) // neither is shorter than the lease
}

// sendHeartbeat sends a heartbeat to a follower: with those of other groups if this one rests, else, or if
// that has failed, alone.
func (g *Group) sendHeartbeat(to raft.ServerID, req *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse, alone func() error) error {
	if g.quiesced() != nil {
		id, err := ParseServerID(string(to))
		b := heartbeat{group: g.cfg.Group, from: g.cfg.Self.Incarnation, to: id.Incarnation, term: req.Term,
			committed: g.raft.CommitIndex()}
		if err == nil && g.stream.connected() &&
			g.cfg.Mux.sendHeartbeat(id.Node, b, g.cfg.quiescedInterval()/2) {
			*resp = raft.AppendEntriesResponse{Term: req.Term, Success: true}
			return nil
		}
		g.unquiesce()
	}
	began := time.Now()
	err := alone()
	if err != nil || time.Since(began) > g.cfg.quiescedInterval()/4 {
		g.unquiesce()
	}
	return err
}

// onHeartbeat passes the heartbeat of a resting leader to Raft, and reports whether all is as that one
// thinks. If not, it will send one in the usual way: nothing here waits for a disk.
func (g *Group) handleHeartbeat(from ServerID, b heartbeat) bool {
	select {
	case <-g.opened:
	default:
		return false
	}
	name := from.String()
	if _, leader := g.raft.LeaderWithID(); string(leader) != name || g.raft.CurrentTerm() != b.term ||
		g.raft.CommitIndex() != b.committed || g.validateLeader(leader, b.term) != nil {
		return false
	}
	g.recordLogContact()
	answer := make(chan raft.RPCResponse, 1)
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(name), Addr: []byte(name)}
	g.trans.deliverHeartbeat(raft.RPC{RespChan: answer,
		Command: &raft.AppendEntriesRequest{RPCHeader: header, Term: b.term}})
	select {
	case a := <-answer:
		resp, ok := a.Response.(*raft.AppendEntriesResponse)
		return ok && a.Error == nil && resp.Success
	default: // Raft has ended
		return false
	}
}
