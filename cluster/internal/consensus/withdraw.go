package consensus

import (
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// Raft assumes that followers append whatever their leader sends. Here they may reject an entry for good, for
// example one that rests on a directory that was lost in a rollback. If the other voters are a majority, they
// elect a leader that overwrites the entry. Otherwise the group would stop: the entry's author cannot commit it,
// and votes for nobody who lacks it.
//
// So the author withdraws such entries: it votes as if its log ended before them. That is safe for entries that
// it wrote as the leader and has not committed, provided it has followed no other leader since. Its copy of them
// has then counted towards no majority, as if it had never reached the disk (D. Ongaro, "Consensus: Bridging
// Theory and Practice", 10.2.1). A restarted replica knows neither fact, and withdraws nothing that it wrote
// before.

// withdrawAfter is how long an entry must have been uncommitted, so that a busy leader is not deposed by a
// follower that merely lags.
const withdrawAfter = undecidedLimit

// withdrawsFor reports whether this replica has entries to withdraw, and a candidate whose log ends at last has
// all the others.
func (g *Group) withdrawsFor(candidate raft.ServerID, last Position) bool {
	first := g.firstOwn.Load()
	if first == 0 {
		return false
	}
	// Raft gives no vote to a candidate that the entries remove. Its elections would only disrupt the others'.
	if !slices.ContainsFunc(g.raft.GetConfiguration().Configuration().Servers,
		func(s raft.Server) bool { return s.ID == candidate && s.Suffrage == raft.Voter }) {
		return false
	}
	first = max(first, g.Committed()+1)
	var kept, stuck raft.Log
	if g.log.GetLog(first-1, &kept) != nil || g.log.GetLog(first, &stuck) != nil {
		return false
	}
	return time.Since(stuck.AppendedAt) >= withdrawAfter && !last.Before(Position{kept.Term, kept.Index})
}

// withdraw prepares a vote request for Raft. If the candidate lacks only entries that this replica withdraws,
// the request is changed to include them.
func (g *Group) withdraw(req *raft.RequestVoteRequest) {
	candidate, last := raft.ServerID(req.ID), Position{req.LastLogTerm, req.LastLogIndex}
	index, term, err := g.lastEntry()
	if err != nil || !last.Before(Position{term, index}) || !g.withdrawsFor(candidate, last) {
		return
	}
	// A leader could still commit the entries between the check and the vote. In the candidate's term it no
	// longer leads, and if it leads a later one, Raft rejects the request.
	if g.raft.CurrentTerm() < req.Term {
		select {
		case <-g.advanceTerm(req.Term - 1):
		case <-g.ctx.Done():
			return
		}
	}
	if g.raft.CurrentTerm() == req.Term && !g.IsLeader() && g.withdrawsFor(candidate, last) {
		g.cfg.Logger.Warn("withdrawing entries that the followers do not accept", "last", index)
		req.LastLogIndex, req.LastLogTerm = index, term
	}
}
