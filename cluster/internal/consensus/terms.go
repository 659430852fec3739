package consensus

import (
	"time"

	"github.com/hashicorp/raft"

	"github.com/starling-swarm/starling/internal/fault"
)

// maxAnswerLeap is how far one answer to a vote request may raise this replica's term. Raft adopts the term
// of such an answer, and after the highest term no leader can be elected. The answer is lowered and not
// refused, and the bound is far above maxTermLeap, because a replica that refuses another's requests as too
// far ahead can catch up only through these answers. Answers to other calls never change the term.
const maxAnswerLeap = 1 << 30

// leaps reports whether term is more than limit above base.
func leaps(base, term, limit uint64) bool { return term > base && term-base > limit }

// limitAnswer lowers the term of a peer's answer to a vote request in the term asked, if it is too high.
func (t *transport) limitAnswer(peer raft.ServerID, asked uint64, term *uint64, granted *bool) {
	if !leaps(asked, *term, maxAnswerLeap) {
		return
	}
	if t.leapt != nil {
		t.leapt(fault.New(fault.Denied, "request vote of node "+nodeOf(peer).Short(),
			"it answered term %d with term %d: the node is faulty", asked, *term))
	}
	*term, *granted = asked+maxAnswerLeap, false
}

// leapShownFor is how long Problems reports such an answer.
const leapShownFor = time.Hour

func (g *Group) noteLeap(err error) {
	g.cfg.Logger.Error("answer to a vote request is out of range", "err", err)
	g.mu.Lock()
	defer g.mu.Unlock()
	g.leap = refusal{until: time.Now().Add(leapShownFor), err: err}
}
