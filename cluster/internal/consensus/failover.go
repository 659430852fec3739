package consensus

import (
	"cmp"
	"errors"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
)

// A follower knows that its leader is silent only after a heartbeat timeout, which must be long: on a busy
// machine a leader that lives may say nothing for a second. But that a leader's process has ended shows at
// once: its connections close, and its address refuses new ones, which no machine that is merely slow does.
// So a group need not wait for the timeout then:
//
//   - when a connection from a peer closes, and the leader says nothing more, a follower dials the leader;
//   - refused, it asks the other voters whether they would vote for it, by Raft's pre-vote, which changes
//     nothing;
//   - a replica that was refused as well answers by the two logs and, if they are equal, by name, so that of
//     all survivors one gets every vote; every other replica answers as Raft does: no, as long as it has a
//     leader;
//   - with a majority, and nobody against it, the follower stands for election as if leadership were handed
//     to it.
//
// A leader that sends what it should not (validate.go) is replaced in the same way by those who refused it.
// Here a majority is enough: others may not have been sent the like.
//
// Whatever else happens (a host that vanishes, a cut cable, survivors that disagree) is left to Raft and its
// timeouts.

const (
	// Between two looks at a leader whose connection closed; it doubles.
	probeDelay    = 10 * time.Millisecond
	maxProbeDelay = 100 * time.Millisecond
	// Between two attempts to replace a leader that others may trust, at most.
	maxDeposeDelay = 2 * time.Second
	// A voter that has not answered by then is counted as absent.
	preVoteTimeout = 250 * time.Millisecond
)

// watchLeader looks at the leader whenever a connection from a peer closes.
func (g *Group) watchLeader() {
	for {
		select {
		case <-g.stream.lost:
			g.probeLeader()
		case <-g.ctx.Done():
			return
		}
	}
}

// probeLeader returns when the leader has spoken, or there is another, or when it is for Raft to decide.
// That there is none is no end: what the dead leader sent last may be stored after the voters were asked, and
// then the election is lost to the longer log, whose replica has to stand in turn.
func (g *Group) probeLeader() {
	_, leader := g.raft.LeaderWithID()
	lost, terms := time.Now(), termWatch{now: g.raft.CurrentTerm()}
	if leader == "" { // another survivor has stood before the connection closed here
		g.mu.Lock()
		leader, terms.since = g.lastLeader, lost
		g.mu.Unlock()
	}
	defer g.setDeadLeader("")
	for pause := probeDelay; leader != "" && leader != g.id() &&
		time.Since(lost) < g.cfg.HeartbeatTimeout; pause = min(2*pause, maxProbeDelay) {
		changes := g.LeaderChanges()
		if _, now := g.raft.LeaderWithID(); now != leader && now != "" ||
			now == leader && g.raft.LastContact().After(lost) {
			return
		}
		if terms.stable(g.raft.CurrentTerm()) && g.refusesConnections(leader) {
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

// depose returns when another replica leads than one that was refused, or when that is long ago.
func (g *Group) depose(leader raft.ServerID) {
	terms := termWatch{now: g.raft.CurrentTerm()}
	for pause := probeDelay; g.distrusts(leader); pause = min(2*pause, maxDeposeDelay) {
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

// termWatch notes when the term changed. Then somebody stands, and to stand as well would end what it may
// have won.
type termWatch struct {
	now   uint64
	since time.Time // zero: it has not changed
}

// stable reports whether no election is under way.
func (t *termWatch) stable(now uint64) bool {
	if now != t.now {
		t.now, t.since = now, time.Now()
	}
	return time.Since(t.since) > preVoteTimeout
}

func (g *Group) id() raft.ServerID { return raft.ServerID(g.cfg.Self.String()) }

// refusesConnections reports whether nobody listens at a replica's address. That a connection is not made for
// another reason, or not in time, says nothing.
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

// campaign stands for election in place of a leader that is gone, or was refused, if the other voters agree
// and nobody stood since the given term.
func (g *Group) campaign(leader raft.ServerID, term uint64, unopposed bool) {
	if !g.winsPreVote(leader, term, unopposed) {
		return
	}
	if _, now := g.raft.LeaderWithID(); (now == leader || now == "") && g.raft.CurrentTerm() == term {
		g.cfg.Logger.Info("leader is gone or refused, standing for election")
		g.startElection()
	}
}

// startElection makes Raft start an election now. A candidate that has lost one would wait for its timeout
// first.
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

// winsPreVote asks the voters besides the leader: a majority must be for this replica and, if it wants to be
// unopposed, nobody against it.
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
	for ; asked > 0; asked-- {
		select {
		case resp := <-answers:
			switch {
			case resp == nil: // absent
			case resp.Granted:
				votes++
			case unopposed:
				return false
			}
		case <-late.C:
			return votes > voters/2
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

// answerPreVote answers a pre-vote if this replica knows that its leader is gone, or refused it; nil leaves
// it to Raft.
func (g *Group) answerPreVote(req *raft.RequestPreVoteRequest) *raft.RequestPreVoteResponse {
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
