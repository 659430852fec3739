package consensus

import (
	"cmp"
	"errors"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"github.com/starling-swarm/starling/internal/retry"
)

// A follower detects a silent leader only after the heartbeat timeout, which must be long because a busy
// leader can pause for a second. An exited process is detected at once: its connections close and its address
// refuses new ones, which a slow machine never does. In that case the group skips the timeout:
//
//   - When a peer's connection closes and the leader sends nothing more, a follower dials the leader.
//   - If the connection is refused, it sends a pre-vote, which changes no state, to the other voters.
//   - A voter that was refused too decides by comparing logs and then names, so that one survivor gets every
//     vote. Any other voter lets Raft answer, which says no while it has a leader.
//   - With a majority and no objection, the follower starts an election as in a leadership transfer.
//
// A leader that sent invalid data (validate.go) is replaced in the same way. There a majority is enough,
// because some followers may not have received that data.
//
// So is a leader that has been silent for a third longer than the heartbeat timeout, as when its host vanishes.
// Raft alone needs up to three timeouts for that: each follower notices at a random time, and refuses its vote
// until it has. Its timeouts still cover all cases in which the survivors do not agree.

const (
	// The first delay between probes of a leader whose connection closed. It doubles.
	probeDelay    = 10 * time.Millisecond
	maxProbeDelay = 100 * time.Millisecond
	// The longest delay between attempts to replace a leader that others may still trust.
	maxDeposeDelay = 2 * time.Second
	// A voter that has not answered within this time counts as absent, if there is a majority without it.
	preVoteTimeout = 250 * time.Millisecond
)

// watchLeader probes the leader whenever a connection from a peer closes, and once after it has fallen silent.
func (g *Group) watchLeader() {
	silence := time.NewTimer(g.cfg.silenceLimit())
	defer silence.Stop()
	var probed time.Time // the last contact before the silence that was probed
	for {
		select {
		case <-g.stream.lost:
			g.probeLeader()
		case <-silence.C:
			if last := g.raft.LastContact(); g.leaderIsSilent() && last.After(probed) {
				probed = last
				g.probeLeader()
			}
			next := time.Until(g.raft.LastContact().Add(g.cfg.silenceLimit()))
			if next <= 0 {
				next = g.cfg.silenceLimit()
			}
			silence.Reset(next)
		case <-g.ctx.Done():
			return
		}
	}
}

// silenceLimit returns how long a leader may be silent before its followers replace it together. Its lease has
// long expired by then.
func (c *Config) silenceLimit() time.Duration { return c.HeartbeatTimeout + c.HeartbeatTimeout/3 }

func (g *Group) leaderIsSilent() bool {
	return time.Since(g.raft.LastContact()) >= g.cfg.silenceLimit()
}

// probeLeader runs until the leader responds, another is elected, or the case is left to Raft. It continues
// while there is no leader: the dead leader's last entries may be stored after the pre-vote, so that the
// election is lost to a longer log, whose replica must then start its own.
func (g *Group) probeLeader() {
	_, leader := g.raft.LeaderWithID()
	lost, terms := time.Now(), termWatch{now: g.raft.CurrentTerm()}
	if leader == "" { // another survivor started an election before the connection closed here
		g.mu.Lock()
		leader, terms.since = g.lastLeader, lost
		g.mu.Unlock()
	}
	defer g.setDeadLeader("")
	for pause := probeDelay; leader != "" && leader != g.id() &&
		time.Since(lost) < g.cfg.HeartbeatTimeout; pause = retry.Double(pause, 0, maxProbeDelay) {
		changes := g.LeaderChanges()
		if _, now := g.raft.LeaderWithID(); now != leader && now != "" ||
			now == leader && g.raft.LastContact().After(lost) {
			return
		}
		if terms.stable(g.raft.CurrentTerm()) && (g.leaderIsSilent() || g.refusesConnections(leader)) {
			g.setDeadLeader(leader)
			g.campaign(leader, terms.now, true)
		}
		select {
		case <-changes:
		case <-time.After(pause):
		case <-g.ctx.Done():
			return
		}
	}
}

// depose tries to replace a leader whose data was rejected, until another leads or the rejection is old.
func (g *Group) depose(leader raft.ServerID) {
	terms := termWatch{now: g.raft.CurrentTerm()}
	for pause := probeDelay; g.distrusts(leader); pause = retry.Double(pause, 0, maxDeposeDelay) {
		changes := g.LeaderChanges()
		if _, now := g.raft.LeaderWithID(); now != leader && now != "" {
			return
		}
		if terms.stable(g.raft.CurrentTerm()) {
			g.campaign(leader, terms.now, false)
		}
		select {
		case <-changes:
		case <-time.After(pause):
		case <-g.ctx.Done():
			return
		}
	}
}

// termWatch records when the term changed. That means an election is running, which a second one would
// disrupt.
type termWatch struct {
	now   uint64
	since time.Time // zero if it has not changed
}

// stable reports whether no election is in progress.
func (t *termWatch) stable(now uint64) bool {
	if now != t.now {
		t.now, t.since = now, time.Now()
	}
	return time.Since(t.since) > preVoteTimeout
}

func (g *Group) id() raft.ServerID { return raft.ServerID(g.cfg.Self.String()) }

// refusesConnections reports whether nothing listens at a replica's address. Timeouts and other errors prove
// nothing.
func (g *Group) refusesConnections(id raft.ServerID) bool {
	c, err := g.stream.Dial(raft.ServerAddress(id), g.cfg.HeartbeatTimeout)
	if err == nil {
		_ = c.Close()
	}
	return errors.Is(err, syscall.ECONNREFUSED)
}

func (g *Group) setDeadLeader(leader raft.ServerID) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.deadLeader = leader
}

// campaign starts an election to replace a dead or rejected leader, if the other voters agree and the term
// has not changed.
func (g *Group) campaign(leader raft.ServerID, term uint64, unopposed bool) {
	if !g.winsPreVote(leader, term, unopposed) {
		return
	}
	if _, now := g.raft.LeaderWithID(); (now == leader || now == "") && g.raft.CurrentTerm() == term {
		g.cfg.Logger.Debug("leader is gone or refused, standing for election")
		g.startElection()
	}
}

// startElection makes Raft start an election now. A candidate that has lost one would otherwise wait for its
// timeout.
func (g *Group) startElection() {
	if g.raft.State() == raft.Candidate {
		g.advanceTerm(g.raft.CurrentTerm())
	}
	g.trans.deliver(raft.RPC{
		Command: &raft.TimeoutNowRequest{
			RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}},
		RespChan: make(chan raft.RPCResponse, 1),
	})
}

// winsPreVote polls the voters other than the leader. It requires a majority and, if unopposed is set, no
// objection. Otherwise the leader was rejected, and gets the request too; see withdraw.go.
func (g *Group) winsPreVote(leader raft.ServerID, term uint64, unopposed bool) bool {
	req := &raft.RequestPreVoteRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(g.id()),
			Addr: []byte(g.id())},
		Term: term + 1,
	}
	var err error
	if req.LastLogIndex, req.LastLogTerm, err = g.lastEntry(); err != nil {
		return false
	}
	servers := g.raft.GetConfiguration().Configuration().Servers
	answers := make(chan *raft.RequestPreVoteResponse, len(servers))
	voters, asked, votes, mayVote := 0, 0, 1, false
	for _, s := range servers {
		if s.Suffrage != raft.Voter {
			continue
		}
		voters++
		switch s.ID {
		case g.id():
			mayVote = true
		case leader:
			if !unopposed {
				g.spawn(func() { _ = g.trans.RequestPreVote(s.ID, s.Address, req, new(raft.RequestPreVoteResponse)) })
			}
		default:
			asked++
			g.spawn(func() {
				resp := new(raft.RequestPreVoteResponse)
				if err := g.trans.RequestPreVote(s.ID, s.Address, req, resp); err != nil {
					resp = nil
				}
				answers <- resp
			})
		}
	}
	if !mayVote {
		return false
	}
	late := time.NewTimer(preVoteTimeout)
	defer late.Stop()
	overdue := false
	for asked > 0 && !(overdue && votes > voters/2) {
		select {
		case resp := <-answers:
			asked--
			switch {
			case resp == nil: // absent
			case resp.Granted:
				votes++
			case unopposed:
				return false
			}
		case <-late.C:
			if overdue {
				return false
			}
			overdue = true
			late.Reset(g.cfg.HeartbeatTimeout / 2) // the others may be far away
		case <-g.ctx.Done():
			return false
		}
	}
	return votes > voters/2
}

// lastEntry returns the index and term of the log's last entry.
func (g *Group) lastEntry() (index, term uint64, err error) {
	var last raft.Log
	if index = g.raft.LastIndex(); index > 0 {
		err = g.log.GetLog(index, &last)
	}
	return index, last.Term, err
}

// answerPreVote answers a pre-vote if this replica knows that its leader is dead or has rejected it. It
// returns nil to let Raft answer.
func (g *Group) answerPreVote(req *raft.RequestPreVoteRequest) *raft.RequestPreVoteResponse {
	g.withdrawIfStuck()
	g.mu.Lock()
	gone := g.deadLeader
	if r := g.leader.refused; gone == "" && time.Now().Before(r.until) {
		gone = r.leader
	}
	g.mu.Unlock()
	resp := &raft.RequestPreVoteResponse{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(g.id()),
			Addr: []byte(g.id())},
		Term: g.raft.CurrentTerm(),
	}
	if g.raft.State() == raft.Candidate && req.Term <= resp.Term {
		return resp // it voted for itself; Raft would promise its vote again, and nobody would win
	}
	if gone == "" {
		return nil
	}
	if _, leader := g.raft.LeaderWithID(); leader != gone && leader != "" {
		return nil
	}
	index, term, err := g.lastEntry()
	if err != nil {
		return nil
	}
	resp.Granted = req.Term > resp.Term &&
		cmp.Or(cmp.Compare(req.LastLogTerm, term), cmp.Compare(req.LastLogIndex, index),
			cmp.Compare(string(req.ID), string(g.id()))) > 0
	return resp
}
