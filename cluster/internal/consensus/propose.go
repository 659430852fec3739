package consensus

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/hashicorp/raft"

	"github.com/starling-swarm/starling/cluster/internal/disk"
	"github.com/starling-swarm/starling/internal/fault"
)

// proposal is a command that waits for its entry, and then for its result.
type proposal struct {
	command []byte
	since   time.Time
	done    chan outcome // buffered
}

type outcome struct {
	result any
	err    error
}

// Propose replicates a command and returns the FSM's result, once a majority has it on disk and this replica
// has applied it. Commands are applied in the order of their proposal. The caller must not modify command
// afterwards.
//
// Errors: Invalid (empty, or longer than MaxCommand), Limited (the queue or the disk is full), Unavailable
// with ErrNotLeader or ErrClosed (not proposed), Unavailable with ErrOutcomeUnknown (leadership or ctx ended
// first, or the disk hangs).
func (g *Group) Propose(ctx context.Context, command []byte) (any, error) {
	return g.ProposeThen(ctx, command, func() {})
}

// ProposeThen is Propose that calls queued once the command's place among other proposals is fixed.
func (g *Group) ProposeThen(ctx context.Context, command []byte, queued func()) (any, error) {
	p, err := g.enqueue(command)
	if err != nil {
		return nil, err
	}
	queued()
	unknown := func(why error) error {
		return &fault.Error{Kind: fault.Unavailable, Op: g.op("propose to"), Detail: why.Error(),
			Cause: ErrOutcomeUnknown}
	}
	for {
		diskChanges := g.cfg.Disk.Changes()
		if err := g.cfg.Disk.Hung(); err != nil {
			return nil, unknown(err)
		}
		select {
		case o := <-p.done:
			return o.result, o.err
		case <-diskChanges:
		case <-ctx.Done():
			return nil, unknown(ctx.Err())
		}
	}
}

// enqueue appends a command to the queue and schedules its flush.
func (g *Group) enqueue(command []byte) (*proposal, error) {
	op := g.op("propose to")
	if len(command) == 0 || len(command) > MaxCommand {
		return nil, fault.New(fault.Invalid, op, "command of %d bytes, want 1 to %d",
			len(command), MaxCommand)
	}
	if !g.IsLeader() {
		return nil, fault.Wrap(fault.Unavailable, op, ErrNotLeader)
	}
	if g.cfg.Disk.Room().Level == disk.Out {
		return nil, disk.ErrFull(op)
	}
	p := &proposal{command: command, since: time.Now(), done: make(chan outcome, 1)}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closing {
		return nil, fault.Wrap(fault.Unavailable, op, ErrClosed)
	}
	b := &g.batching
	if b.queued+len(command) > g.cfg.QueueBytes {
		return nil, fault.New(fault.Limited, op, "%d bytes are waiting, limit is %d", b.queued,
			g.cfg.QueueBytes)
	}
	b.queue, b.queued = append(b.queue, p), b.queued+len(command)
	g.flushQueueLocked()
	return p, nil
}

// flushQueueLocked proposes the commands that are due, and sets the timer for the rest.
func (g *Group) flushQueueLocked() {
	b := &g.batching
	for len(b.queue) > 0 && b.inFlight < g.cfg.InFlight {
		if delay := b.delay(time.Now()); delay > 0 && !g.closing {
			g.due.Reset(delay)
			return
		}
		batch, before, submitted := b.nextBatch(), g.submitted, make(chan struct{})
		g.submitted = submitted
		g.background.Go(func() { g.proposeBatch(batch, before, submitted) })
	}
	g.due.Stop()
}

// flushQueue is the timer's callback.
func (g *Group) flushQueue() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.flushQueueLocked()
}

// proposeBatch proposes commands as one entry and delivers their results. It waits for before to be closed
// and closes submitted afterwards, so that entries keep the order of the queue.
func (g *Group) proposeBatch(batch []*proposal, before <-chan struct{}, submitted chan<- struct{}) {
	began := time.Now()
	commands := make([][]byte, len(batch))
	for i, p := range batch {
		commands[i] = p.command
	}
	data, err := encodeEntry(commands)
	<-before
	var future raft.ApplyFuture
	if err == nil {
		future = g.raft.Apply(data, 0)
	}
	close(submitted)
	var results []any
	if err == nil {
		results, err = g.resultsOf(future, len(batch))
	}
	g.mu.Lock()
	g.batching.entryDone(len(batch), began, time.Now())
	g.flushQueueLocked()
	g.mu.Unlock()
	for i, p := range batch {
		if err != nil {
			p.done <- outcome{err: err}
		} else {
			p.done <- outcome{result: results[i]}
		}
	}
}

// resultsOf waits for an entry and returns the results of its commands.
func (g *Group) resultsOf(future raft.ApplyFuture, commands int) ([]any, error) {
	err := future.Error()
	if err == nil && g.log.isDamaged() {
		err = raft.ErrRaftShutdown // possibly committed, but not applied
	}
	if err != nil {
		return nil, g.classify("propose to", err)
	}
	g.entries.Add(1)
	g.commands.Add(uint64(commands))
	results, _ := future.Response().([]any)
	if len(results) != commands {
		return nil, fault.New(fault.Internal, g.op("propose to"), "%d results for %d commands",
			len(results), commands)
	}
	return results, nil
}

// busy reports whether an entry will follow within maxDelay.
func (g *Group) busy() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return len(g.batching.queue) > 0
}

// classify converts a Raft error into one that tells the caller whether to retry.
func (g *Group) classify(verb string, err error) error {
	if err == nil {
		return nil
	}
	e := &fault.Error{Kind: fault.Unavailable, Op: g.op(verb)}
	switch {
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrEnqueueTimeout):
		e.Cause = ErrNotLeader
	case errors.Is(err, raft.ErrLeadershipTransferInProgress):
		e.Detail, e.Cause = "leadership is being handed over", ErrNotLeader
	case errors.Is(err, raft.ErrLeadershipLost):
		e.Detail, e.Cause = "leadership was lost", ErrOutcomeUnknown
	case errors.Is(err, raft.ErrRaftShutdown):
		e.Detail, e.Cause = ErrClosed.Error(), ErrOutcomeUnknown
	default:
		e.Detail, e.Cause = err.Error(), ErrOutcomeUnknown
	}
	return e
}

func (g *Group) op(verb string) string {
	return verb + " group " + strconv.FormatUint(uint64(g.cfg.Group), 10)
}
