package consensus

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/starling-swarm/starling/internal/ident"
)

// rpcTimeout bounds one small call between replicas; progressConn extends it for large ones. A link that died
// silently is noticed after it, so it also bounds how long replication takes to resume after a partition.
const rpcTimeout = 4 * time.Second

// maxPool is how many idle connections to a peer are kept.
const maxPool = 2

// transport carries one group's calls. It wraps Raft's network transport and filters every message: it clamps
// the commit index (clamp.go), handles bootstrap calls (bootstrap.go) and failover pre-votes (failover.go),
// and validates what the leader sends (validate.go).
type transport struct {
	*raft.NetworkTransport // for calls to peers
	filters
	logger hclog.Logger
	stream *stream
	rpcs   chan raft.RPC
	closed chan struct{}
	tasks  sync.WaitGroup

	stats   followerStats
	budgets termBudgets

	mu        sync.Mutex
	pipelines map[*pipeline]bool // that are open
	readers   map[ident.NodeID]*peerReader
	heartbeat func(raft.RPC)
}

// filters are the callbacks and options that a transport applies to messages.
type filters struct {
	adoptTerm func(uint64) // raises this replica's term to that of a peer's answer; must not block

	clamp     bool
	quiet     time.Duration // how long repeats to a responsive follower are suppressed; see pipeline.go
	bootstrap *bootstrapCalls
	// returns the commit index of the leader of a term, or false if this replica no longer leads that term
	committed func(term uint64) (uint64, bool)
	busy      func() bool // whether further entries follow soon
	// answers a pre-vote; if it is nil or returns nil, Raft answers
	preVote func(*raft.RequestPreVoteRequest) *raft.RequestPreVoteResponse
	// returns why a call is rejected; nil accepts all calls
	validate func(call any) error
	// returns why a snapshot is not sent yet, or whether the follower has its state already; may be nil
	beforeSend func(to raft.ServerID, req *raft.InstallSnapshotRequest) (fetched bool, err error)
	// called with the result of sending a snapshot, if not nil
	sent func(to raft.ServerID, err error)
	// called when an answer's term was lowered, if not nil; see terms.go
	onBadAnswer func(error)
	// returns why this replica may not be a candidate with the given log, if not nil; see history.go
	checkOwnLog func(last Position) error
	// see quiescence.go; nil: the group never quiesces
	quiesced      func() <-chan struct{}
	sendHeartbeat func(to raft.ServerID, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
		alone func() error) error
}

// startTransport returns a transport that serves calls from the stream until Close.
func startTransport(s *stream, logger hclog.Logger, f filters) *transport {
	t := &transport{
		NetworkTransport: newNetworkTransport(dialing{s}, logger),
		logger:           logger,
		stream:           s,
		filters:          f,
		rpcs:             make(chan raft.RPC),
		closed:           make(chan struct{}),
		readers:          make(map[ident.NodeID]*peerReader),
		pipelines:        make(map[*pipeline]bool),
		budgets:          termBudgets{full: make(map[raft.ServerID]time.Time)},
	}
	t.tasks.Go(t.accept)
	return t
}

func newNetworkTransport(s raft.StreamLayer, logger hclog.Logger) *raft.NetworkTransport {
	return raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: s, MaxPool: maxPool, Timeout: rpcTimeout, Logger: logger,
	})
}

// accept passes each connection to its peer's reader until the stream closes.
func (t *transport) accept() {
	for {
		c, err := t.stream.Accept()
		if err != nil {
			return
		}
		from := t.readerOf(c.(*tracked).peer)
		select {
		case from.in <- c:
		case <-t.closed:
			_ = c.Close()
			return
		}
	}
}

// readerOf returns the reader for a peer's calls, creating it if necessary.
func (t *transport) readerOf(peer ident.NodeID) *peerReader {
	t.mu.Lock()
	defer t.mu.Unlock()
	c := t.readers[peer]
	if c == nil {
		c = newPeerReader(t.stream, peer, t.logger)
		c.SetHeartbeatHandler(func(rpc raft.RPC) {
			if !t.reject(c, rpc) {
				t.deliverHeartbeat(rpc)
			}
		})
		t.readers[peer] = c
		t.tasks.Go(func() { t.receive(c) })
	}
	return c
}

// receive passes a peer's calls through the filters to Raft.
func (t *transport) receive(from *peerReader) {
	for {
		var rpc raft.RPC
		select {
		case rpc = <-from.Consumer():
		case <-t.closed:
			return
		}
		if t.reject(from, rpc) {
			continue
		}
		switch req := rpc.Command.(type) {
		case *raft.AppendEntriesRequest:
			if t.clamp {
				clampCommit(req)
			}
		case *raft.TimeoutNowRequest:
			if t.bootstrap.intercept(req) {
				rpc.Respond(&raft.TimeoutNowResponse{}, nil)
				continue
			}
		case *raft.RequestPreVoteRequest:
			if t.preVote == nil {
				break
			}
			if resp := t.preVote(req); resp != nil {
				rpc.Respond(resp, nil)
				continue
			}
		}
		if !t.deliver(rpc) {
			return
		}
	}
}

// reject responds to an invalid call with an error, and reports whether it did.
func (t *transport) reject(from *peerReader, rpc raft.RPC) bool {
	err := from.checkSender(rpc.Command)
	if err == nil && t.validate != nil {
		err = t.validate(rpc.Command)
	}
	if err == nil {
		return false
	}
	if rpc.Reader != nil {
		_, _ = io.Copy(io.Discard, rpc.Reader) // the next call follows the snapshot data
	}
	rpc.Respond(nil, err)
	return true
}

// deliverHeartbeat passes a heartbeat to Raft, bypassing the queue of other calls.
func (t *transport) deliverHeartbeat(rpc raft.RPC) {
	t.mu.Lock()
	heartbeat := t.heartbeat
	t.mu.Unlock()
	if heartbeat == nil {
		t.deliver(rpc)
		return
	}
	heartbeat(rpc)
}

// SetHeartbeatHandler sets Raft's fast path for heartbeats.
func (t *transport) SetHeartbeatHandler(handler func(raft.RPC)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.heartbeat = handler
}

// deliver hands an RPC to Raft; false if the transport closes first.
func (t *transport) deliver(rpc raft.RPC) bool {
	select {
	case t.rpcs <- rpc:
		return true
	case <-t.closed:
		return false
	}
}

// Consumer returns the filtered calls of peers.
func (t *transport) Consumer() <-chan raft.RPC { return t.rpcs }

// AppendEntries sends log entries to a follower.
func (t *transport) AppendEntries(id raft.ServerID, to raft.ServerAddress, req *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse) error {
	if t.clamp {
		clampCommit(req)
	}
	began, alone := time.Now(), func() error { return t.NetworkTransport.AppendEntries(id, to, req, resp) }
	var err error
	if covered(req) == 0 && t.sendHeartbeat != nil {
		err = t.sendHeartbeat(id, req, resp, alone)
	} else {
		err = alone()
	}
	if err == nil {
		err = t.checkAnswerTerm(id, req.Term, resp.Term, covered(req) > 0)
	}
	t.stats.recordContact(id, err == nil)
	if err == nil {
		t.stats.recordAppend(id, req, resp, time.Since(began))
		if resp.Success && req.PrevLogEntry > 0 && t.sent != nil { // it has caught up without a snapshot
			t.sent(id, nil)
		}
	}
	return err
}

// InstallSnapshot sends a snapshot to a follower.
func (t *transport) InstallSnapshot(id raft.ServerID, to raft.ServerAddress, req *raft.InstallSnapshotRequest,
	resp *raft.InstallSnapshotResponse, data io.Reader) error {
	if t.beforeSend != nil {
		fetched, err := t.beforeSend(id, req)
		if err != nil {
			return err
		}
		if fetched {
			req.Size, data = 0, bytes.NewReader(nil)
		}
	}
	err := t.NetworkTransport.InstallSnapshot(id, to, req, resp, data)
	if err == nil {
		err = t.checkAnswerTerm(id, req.Term, resp.Term, true)
	}
	if t.sent != nil {
		t.sent(id, err)
	}
	return err
}

// RequestVote asks a peer for its vote.
func (t *transport) RequestVote(id raft.ServerID, to raft.ServerAddress, req *raft.RequestVoteRequest,
	resp *raft.RequestVoteResponse) error {
	err := t.askForVote(Position{req.LastLogTerm, req.LastLogIndex},
		func() error { return t.NetworkTransport.RequestVote(id, to, req, resp) })
	t.limitAnswer(id, req.Term, &resp.Term, &resp.Granted)
	return cmp.Or(err, t.checkAnswerTerm(id, req.Term, resp.Term, true))
}

// RequestPreVote asks a peer whether it would vote.
func (t *transport) RequestPreVote(id raft.ServerID, to raft.ServerAddress, req *raft.RequestPreVoteRequest,
	resp *raft.RequestPreVoteResponse) error {
	err := t.askForVote(Position{req.LastLogTerm, req.LastLogIndex},
		func() error { return t.NetworkTransport.RequestPreVote(id, to, req, resp) })
	t.limitAnswer(id, req.Term, &resp.Term, &resp.Granted)
	return cmp.Or(err, t.checkAnswerTerm(id, req.Term, resp.Term, true))
}

// askForVote calls call unless this replica, whose log ends at last, may not be a candidate.
func (t *transport) askForVote(last Position, call func() error) error {
	if t.checkOwnLog != nil {
		if err := t.checkOwnLog(last); err != nil {
			return err
		}
	}
	return retryOnStaleConn(call)
}

// retryOnStaleConn retries a call once for each pooled connection that the peer may have closed. Otherwise a
// restarted peer would count as not voting, which can cost an election timeout. Vote requests are idempotent.
func retryOnStaleConn(call func() error) (err error) {
	for range maxPool + 1 {
		var timeout interface{ Timeout() bool }
		if err = call(); err == nil || errors.Is(err, syscall.ECONNREFUSED) || errors.As(err, &timeout) &&
			timeout.Timeout() {
			return err
		}
	}
	return err
}

// AppendEntriesPipeline opens a pipeline to a follower.
func (t *transport) AppendEntriesPipeline(id raft.ServerID,
	to raft.ServerAddress) (raft.AppendPipeline, error) {
	p, err := t.NetworkTransport.AppendEntriesPipeline(id, to)
	if err != nil {
		return nil, err
	}
	out := newPipeline(p, follower{
		clamp: t.clamp,
		knows: func(since time.Time) bool {
			return time.Since(since) < t.quiet && t.stats.steady(id, since, t.quiet/4)
		},
		onAnswer: func(f raft.AppendFuture, took time.Duration) {
			// Raft closes a pipeline after a rejection, and AppendEntries then sees the term again.
			if req, resp := f.Request(), f.Response(); resp.Term > req.Term {
				resp.Term, resp.Success = req.Term, false
			}
			t.stats.recordAppend(id, f.Request(), f.Response(), took)
		},
		committed: t.committed,
		busy:      t.busy,
		quiesced:  t.quiesced,
		onClose: func(p *pipeline) {
			t.mu.Lock()
			defer t.mu.Unlock()
			delete(t.pipelines, p)
		},
	})
	t.mu.Lock()
	defer t.mu.Unlock()
	t.pipelines[out] = true
	return out, nil
}

// sendEarly sends entries to all followers that have the preceding ones. own is the leader's write of them.
func (t *transport) sendEarly(entries []*raft.Log, own *writing) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for p := range t.pipelines {
		p.tasks.Go(func() { p.sendEarly(entries, own) }) // before onClose, and so before Close waits
	}
}

// Close ends the transport and its goroutines.
func (t *transport) Close() error {
	select {
	case <-t.closed:
	default:
		close(t.closed)
	}
	err := t.NetworkTransport.Close()
	t.tasks.Wait() // no reader is added after this
	for _, c := range t.readers {
		_ = c.Close() // never fails
	}
	return err
}
