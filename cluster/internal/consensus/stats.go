package consensus

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/starling-swarm/starling/internal/ident"
)

// followerStats holds what a leader has measured of its followers.
type followerStats struct {
	mu sync.Mutex
	of map[raft.ServerID]*followerStat
}

// followerStat describes one follower.
type followerStat struct {
	last    uint64        // the last index in its log
	latency time.Duration // moving average of its append latency
	// when it last answered and last missed a heartbeat or other single message
	heard, missed time.Time
}

func (p *followerStats) followerLocked(id raft.ServerID) *followerStat {
	if p.of == nil {
		p.of = make(map[raft.ServerID]*followerStat)
	}
	f := p.of[id]
	if f == nil {
		f = new(followerStat)
		p.of[id] = f
	}
	return f
}

// recordContact records whether a follower answered a message outside the pipeline.
func (p *followerStats) recordContact(id raft.ServerID, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if f := p.followerLocked(id); ok {
		f.heard = time.Now()
	} else {
		f.missed = time.Now()
	}
}

// steady reports whether a follower has answered every heartbeat since a time, the last one within the limit.
func (p *followerStats) steady(id raft.ServerID, since time.Time, limit time.Duration) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	f := p.followerLocked(id)
	return f.missed.Before(since) && time.Since(f.heard) < limit
}

// recordAppend records a follower's answer to an append.
func (p *followerStats) recordAppend(id raft.ServerID, req *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse,
	took time.Duration) {
	if !resp.Success {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	f := p.followerLocked(id)
	f.last = max(f.last, req.PrevLogEntry+uint64(len(req.Entries)))
	if len(req.Entries) > 0 {
		f.latency += (took - f.latency) / 8
	}
}

// furthest orders followers by how much of the log they have.
func (p *followerStats) furthest(ids []raft.ServerID) []raft.ServerID {
	p.mu.Lock()
	defer p.mu.Unlock()
	last := func(id raft.ServerID) uint64 {
		if f := p.of[id]; f != nil {
			return f.last
		}
		return 0
	}
	slices.SortStableFunc(ids, func(a, b raft.ServerID) int { return cmp.Compare(last(b), last(a)) })
	return ids
}

// AppendLatency returns how long a node's replica takes to store entries, including the network, or 0 if that
// is unknown.
func (g *Group) AppendLatency(node ident.NodeID) time.Duration {
	p := &g.trans.stats
	p.mu.Lock()
	defer p.mu.Unlock()
	for id, f := range p.of {
		if nodeOf(id) == node {
			return f.latency
		}
	}
	return 0
}
