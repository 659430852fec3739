package consensus

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/starling-swarm/starling/internal/fault"
)

// maxAnswerJump is how far one answer to a vote request may raise this replica's term. Raft adopts the term
// of such an answer, and after the highest term no leader can be elected. The answer is lowered and not
// refused, and the bound is far above maxTermJump, because a replica that refuses another's requests as too
// far ahead can catch up only through these answers. Answers to other calls raise the term by less than maxTermJump.
const maxAnswerJump = 1 << 30

// exceeds reports whether term is more than limit above base.
func exceeds(base, term, limit uint64) bool { return term > base && term-base > limit }

// limitAnswer lowers the term of a peer's answer to a vote request in the term asked, if it is too high.
func (t *transport) limitAnswer(peer raft.ServerID, asked uint64, term *uint64, granted *bool) {
	if !exceeds(asked, *term, maxAnswerJump) {
		return
	}
	if t.onBadAnswer != nil {
		t.onBadAnswer(fault.New(fault.Denied, "request vote of node "+nodeOf(peer).Short(),
			"it answered term %d with term %d: the node is faulty", asked, *term))
	}
	*term, *granted = asked+maxAnswerJump, false
}

// Any answer with a higher term ends a leadership or a candidacy, so a peer that always gave one would keep
// the group from working. A correct peer needs one to rejoin after it has lost elections. Each peer therefore
// gets termBurst of them, and one more for each termRefill; further ones count as failed calls.
const (
	termBurst  = 3
	termRefill = time.Minute
)

// termBudgets holds, for each peer, the time at which its budget of higher terms is full again.
type termBudgets struct {
	mu   sync.Mutex
	full map[raft.ServerID]time.Time
}

// checkAnswerTerm refuses an answer with a higher term than was asked if the peer has used up its budget.
// spend is false for answers whose term Raft ignores.
func (t *transport) checkAnswerTerm(peer raft.ServerID, asked, term uint64, spend bool) error {
	if term <= asked {
		return nil
	}
	if t.budgets.allow(peer, spend) {
		// Raft's leader steps down without adopting the term, and is elected again in the next one. At one answer
		// a minute, a replica that is many terms ahead would stay out for as many minutes.
		if spend && t.adoptTerm != nil && term > asked+1 && !exceeds(asked, term, maxTermJump/2) {
			t.adoptTerm(term)
		}
		return nil
	}
	err := fault.New(fault.Denied, "call node "+nodeOf(peer).Short(),
		"it keeps answering with higher terms, which are ignored: the node may be faulty")
	if t.onBadAnswer != nil {
		t.onBadAnswer(err)
	}
	return err
}

func (b *termBudgets) allow(peer raft.ServerID, spend bool) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	used := max(time.Until(b.full[peer]), 0)
	if used > (termBurst-1)*termRefill {
		return false
	}
	if spend {
		b.full[peer] = time.Now().Add(used + termRefill)
	}
	return true
}

// badAnswerShownFor is how long Problems reports such an answer.
const badAnswerShownFor = time.Hour

func (g *Group) recordBadAnswer(err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if time.Until(g.badAnswer.until) > badAnswerShownFor-termRefill {
		return // it was reported just now
	}
	g.cfg.Logger.Error("a peer answers with an implausible term", "err", err)
	g.badAnswer = refusal{until: time.Now().Add(badAnswerShownFor), err: err}
}
