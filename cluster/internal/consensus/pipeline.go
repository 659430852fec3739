package consensus

import (
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// pipeline sends messages to a follower without waiting for each answer, clamped (clamp.go). It stands before
// raft's own because of another hazard: once a follower refuses a message, raft reads no more answers. If
// others are under way then, the next message waits for ever for room, and the follower gets nothing more
// from this leader. So after a refusal the answers are read here until raft gives the pipeline up.
//
// Raft tells a follower what is committed with the next entries, or else every CommitTimeout, also when
// nothing has happened for hours. Here it is told after announceAfter without entries, as clients ask two
// replicas about what they store. What it was told on this connection it is told again once it has missed a
// heartbeat, as it does when it restarts, or after a while. Repetitions go out until it has answered, though:
// a leader that hands over repeats itself without a pause until the follower has all, and only messages that
// take up room hold it back.
type pipeline struct {
	raft.AppendPipeline
	follower
	answers chan raft.AppendFuture
	once    sync.Once
	closed  chan struct{}
	tasks   sync.WaitGroup // for which Close waits
	has     atomic.Uint64  // the last entry that the follower has answered for, once raft knows
	early   atomic.Pointer[early]

	sending chan struct{}             // has room for whoever sends, and has the rest
	last    raft.AppendEntriesRequest // what was sent last, as a message without entries that comes after it
	sent    followerState             // by it
	at      time.Time                 // when
}

// early is the last message that was sent while this replica wrote its entries itself.
type early struct {
	req *raft.AppendEntriesRequest
	own *writing
}

// writing is a write of this replica's log.
type writing struct {
	done chan struct{} // closed when it is over
	err  error
}

// announceAfter is how long a follower waits for the next entries before it is told without any what is
// committed.
const announceAfter = 2 * time.Millisecond

// follower is what a pipeline asks and tells about the follower at its end.
type follower struct {
	clamp    bool
	knows    func(since time.Time) bool                    // whether it still knows what it was told
	onAnswer func(f raft.AppendFuture, took time.Duration) // called with each answer
	// the last entry that is committed, as the leader of a term knows; false if this replica leads it no
	// longer
	committed func(term uint64) (uint64, bool)
	busy      func() bool            // whether further entries follow soon
	quiesced  func() <-chan struct{} // see quiescence.go; nil: the group never quiesces
	onClose   func(*pipeline)        // called when it closes
}

// followerState is what a follower knows from a message.
type followerState struct{ last, committed uint64 }

func newPipeline(under raft.AppendPipeline, f follower) *pipeline {
	p := &pipeline{AppendPipeline: under, follower: f,
		answers: make(chan raft.AppendFuture), closed: make(chan struct{}), sending: make(chan struct{}, 1)}
	p.tasks.Go(p.forwardAnswers)
	return p
}

// forwardAnswers hands answers to raft, up to the first refusal.
func (p *pipeline) forwardAnswers() {
	announce, pause := time.NewTimer(math.MaxInt64), announceAfter
	defer announce.Stop()
	for refused := false; ; {
		select {
		case <-announce.C:
			if !p.busy() {
				p.tasks.Go(p.announceCommit)
				pause = min(10*pause, time.Minute) // again, for it may not be committed yet
				announce.Reset(pause)
			}
		case f := <-p.AppendPipeline.Consumer():
			if refused {
				continue
			}
			p.onAnswer(f, time.Since(f.Start())) // at once: if this disk hangs, who has most is to lead
			if e := p.early.Load(); e != nil && e.req == f.Request() {
				select {
				case <-e.own.done:
				case <-p.closed:
					return
				}
				if refused = e.own.err != nil; refused { // this replica leads no longer
					continue
				}
			}
			refused = !f.Response().Success
			select {
			case p.answers <- f:
			case <-p.closed:
				return
			}
			if refused {
				continue
			}
			has := covered(f.Request())
			p.has.Store(has)
			if announce.Stop(); f.Request().LeaderCommitIndex < has {
				pause = announceAfter
				announce.Reset(pause)
			}
		case <-p.closed:
			return
		}
	}
}

// AppendEntries sends a message; for one that is left out there is no future, which raft does not look at.
func (p *pipeline) AppendEntries(req *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	if over := p.quiescedUntil(req); over != nil {
		select { // Raft sets no timer while it waits here
		case <-over:
		case <-p.closed:
		}
		return nil, nil
	}
	p.sending <- struct{}{}
	defer func() { <-p.sending }()
	return p.send(req, resp)
}

// quiescedUntil returns a channel that is closed when quiescence ends, if the group is quiesced and req has
// no entries.
func (p *pipeline) quiescedUntil(req *raft.AppendEntriesRequest) <-chan struct{} {
	if p.quiesced == nil || len(req.Entries) > 0 {
		return nil
	}
	return p.quiesced()
}

// send leaves out what the follower was sent or told before.
func (p *pipeline) send(req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) (raft.AppendFuture,
	error) {
	if sent := p.sent.last; req.PrevLogEntry < sent {
		n := min(int(sent-req.PrevLogEntry), len(req.Entries))
		if n > 0 && n == len(req.Entries) {
			return nil, nil
		}
		rest := p.last
		rest.Entries, rest.LeaderCommitIndex = req.Entries[n:], req.LeaderCommitIndex
		req = &rest
	}
	if p.clamp {
		clampCommit(req)
	}
	now := followerState{covered(req), req.LeaderCommitIndex}
	if len(req.Entries) == 0 && now == p.sent && now.last <= p.has.Load() && p.knows(p.at) {
		return nil, nil
	}
	p.sent, p.at, p.last = now, time.Now(), *req
	if n := len(req.Entries); n > 0 {
		p.last.PrevLogEntry, p.last.PrevLogTerm, p.last.Entries = now.last, req.Entries[n-1].Term, nil
	}
	return p.AppendPipeline.AppendEntries(req, resp)
}

// sendEarly sends entries that this replica, which leads, is writing to its own log: so followers write at
// the same time, and not after it (D. Ongaro, "Consensus: Bridging Theory and Practice", 10.2.1). Raft hears
// of the answer when this replica has them too, as if the follower were quick. A follower that has not
// answered for all before gets them from Raft.
func (p *pipeline) sendEarly(entries []*raft.Log, own *writing) {
	select {
	case p.sending <- struct{}{}:
	case <-own.done:
		return
	case <-p.closed:
		return
	}
	defer func() { <-p.sending }()
	if entries[0].Term != p.last.Term || entries[0].Index != p.sent.last+1 || p.has.Load() < p.sent.last {
		return
	}
	req := p.last
	req.Entries = entries
	if index, leads := p.committed(req.Term); leads {
		req.LeaderCommitIndex = index
	}
	p.early.Store(&early{&req, own})
	_, _ = p.send(&req, new(raft.AppendEntriesResponse)) // raft's next message fails, too
}

// announceCommit sends a message of its own, for which raft has no use, if the follower has all and does not
// know that it is committed. What raft sends meanwhile is answered, and then it is this one's turn again.
func (p *pipeline) announceCommit() {
	select {
	case p.sending <- struct{}{}:
	default:
		return
	}
	defer func() { <-p.sending }()
	req := p.last
	index, leads := p.committed(req.Term)
	if !leads || p.has.Load() < p.sent.last || min(index, p.sent.last) == p.sent.committed {
		return
	}
	req.LeaderCommitIndex = index
	_, _ = p.send(&req, new(raft.AppendEntriesResponse)) // raft's next message fails, too
}

func (p *pipeline) Consumer() <-chan raft.AppendFuture { return p.answers }

func (p *pipeline) Close() error {
	p.once.Do(func() { close(p.closed); p.onClose(p) })
	err := p.AppendPipeline.Close() // whoever sends fails now
	p.tasks.Wait()
	return err
}
