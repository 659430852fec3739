package consensus

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/notify"
)

// Group is this node's replica of one Raft group. It is safe for concurrent use.
type Group struct {
	cfg       Config
	stream    *stream
	trans     *transport
	bootstrap *bootstrapCalls
	log       *logStore
	snaps     *snapshotStore
	state     *adapter
	raft      *raft.Raft

	opened      chan struct{}   // closed when Raft runs
	ctx         context.Context // ends when the group closes
	cancel      context.CancelFunc
	background  sync.WaitGroup
	futures     sync.WaitGroup        // Raft futures to wait for
	wake        chan raft.Observation // from Raft: leader or state changed
	snapshotDue chan struct{}         // from the log: time for a snapshot

	mu               sync.Mutex
	batching         batching
	due              *time.Timer   // calls flushQueue
	submitted        chan struct{} // closed when Raft has the newest entry; see proposeBatch
	closing          bool
	changed          notify.Broadcast // fired at every change of leader
	fatal            error
	withdrawnTerm    uint64                            // see withdraw.go; 0: none
	undecodable      error                             // the last committed entry that did not decode
	snapshotFailures map[raft.ServerID]snapshotFailure // followers that rejected a snapshot
	renewed          time.Time                         // when a snapshot was last taken for others to compare
	// The last leader that was found dead; see failover.go.
	deadLeader raft.ServerID
	lastLeader raft.ServerID // the last leader that this replica has known
	// past leaders and their rejected data; see validate.go
	leader    leaderRecord
	badAnswer refusal // the last answer whose term was too high; see terms.go

	sum       Sum              // at the last consistency check; see consistency.go
	checked   notify.Broadcast // fired at every consistency check
	lastCheck time.Time        // when this replica proposed the last one

	quiescence quiescence

	commits  commitFile
	required atomic.Pointer[Position] // see RequireEntry

	commands, entries atomic.Uint64
	snapshotting      atomic.Bool
	digesting         atomic.Bool // see RequestDigest
	missing           atomic.Bool // the newest snapshot is damaged or has no state, and was not yet replaced
	stopOnce          sync.Once
	stopErr           error
}

// Open starts this node's replica of a group from its directory. An empty replica waits for Bootstrap, or for
// a leader that has it as a member.
//
// Errors: Invalid (Config), Exists (already open), Corrupt (log, snapshot and state machine are inconsistent:
// rebuild the replica under a new incarnation), Internal.
func Open(cfg Config) (*Group, error) {
	cfg, err := cfg.withDefaults()
	if err != nil {
		return nil, err
	}
	g := &Group{cfg: cfg, bootstrap: &bootstrapCalls{ready: make(map[raft.ServerID]bool)},
		wake:        make(chan raft.Observation, 1),
		snapshotDue: make(chan struct{}, 1),
		opened:      make(chan struct{}), snapshotFailures: make(map[raft.ServerID]snapshotFailure)}
	g.ctx, g.cancel = context.WithCancel(context.Background())
	g.due, g.submitted = time.AfterFunc(time.Hour, g.flushQueue), g.opened
	g.due.Stop()
	g.RequireEntry(cfg.Required)
	if err := g.open(); err != nil {
		g.cancel()
		if _, ok := errors.AsType[*fault.Error](err); ok {
			return nil, err
		}
		return nil, fault.Wrap(fault.Internal, g.op("open"), err)
	}
	return g, nil
}

func (g *Group) open() (err error) {
	hlog := newLogger(g.cfg.Logger)
	if g.log, err = openLog(g.cfg, hlog, g.onFatal, g.onLogGrowth); err != nil {
		return err
	}
	defer func() {
		if err != nil {
			_ = g.log.Close()
			g.commits.close()
		}
	}()
	if g.snaps, err = g.cfg.openSnapshots("snapshots"); err != nil {
		return err
	}
	g.snaps.added, g.snaps.lost = g.log.addPoint, g.lostSnapshot
	applied, _ := g.cfg.FSM.Applied()
	if err := g.snaps.findIntact(applied); err != nil {
		return err
	}
	metas, err := g.snaps.List()
	if err != nil {
		return err
	}
	for _, m := range slices.Backward(metas) {
		g.log.addPoint(m.Index, m.Term)
	}
	if len(metas) > 0 {
		if err := g.log.align(metas[0].Index, metas[0].Term); err != nil {
			return err
		}
	}
	conf := g.raftConfig()
	conf.Logger = hlog
	if conf.NoSnapshotRestoreOnStart, err = g.fsmIsAhead(); err != nil {
		return err
	}
	snapshot := uint64(0)
	if len(metas) > 0 {
		snapshot = metas[0].Index
	}
	if err := g.checkHistory(snapshot); err != nil {
		return err
	}
	if conf.NoSnapshotRestoreOnStart {
		if err := g.snaps.dropCopies(); err != nil {
			return err
		}
	}
	last, err := g.log.LastIndex()
	if err != nil {
		return err
	}
	// A last write whose block was zeroed looks torn, but it had been acknowledged.
	if committed := readCommitFile(g.cfg.Dir); g.cfg.LastCopy && committed > max(last, snapshot) {
		return fault.New(fault.Corrupt, g.op("open"), "its log ends at entry %d, but %d was committed", last, committed)
	}
	g.commits = openCommitFile(g.cfg.Dir, last)
	if g.cfg.ApplyAtOpen && conf.NoSnapshotRestoreOnStart {
		g.applyCommitted()
	}
	if g.stream, err = g.cfg.Mux.open(g.cfg.Group, g.cfg.Self, g.handleHeartbeat); err != nil {
		return err
	}
	g.trans = startTransport(g.stream, hlog, filters{clamp: !g.cfg.unclamped, quiet: 10 * g.cfg.CommitTimeout,
		committed: g.committedIn, busy: g.busy, bootstrap: g.bootstrap, preVote: g.answerPreVote,
		validate:   g.validate,
		beforeSend: g.beforeSend,
		sent:       g.sentSnapshot, onBadAnswer: g.recordBadAnswer, quiesced: g.quiesced,
		sendHeartbeat: g.sendHeartbeat,
		adoptTerm:     func(term uint64) { g.spawn(func() { g.advanceTerm(term - 1) }) },
		checkOwnLog:   g.checkCandidateLog})
	g.state = &adapter{fsm: g.cfg.FSM, restored: g.restored, onUndecodable: g.skipUndecodable,
		captured: g.captured,
		halted:   g.log.isDamaged, onCheck: g.hashState, committed: g.commits.record}
	g.log.early = g.sendEarly
	g.raft, err = raft.NewRaft(conf, g.state, g.log, g.log, g.snaps, g.trans)
	if err != nil {
		_ = g.trans.Close()
		return err
	}
	g.log.started()
	g.raft.RegisterObserver(raft.NewObserver(g.wake, false, func(o *raft.Observation) bool {
		switch o.Data.(type) {
		case raft.LeaderObservation, raft.RaftState:
			g.cfg.Elections.observe(g.cfg.Group, o) // here, because g.wake drops observations
			return true
		}
		return false
	}))
	close(g.opened)
	g.bootstrap.opened(g)
	g.background.Go(g.watch)
	g.background.Go(g.watchLeader)
	g.background.Go(g.watchDisk)
	g.background.Go(g.runQuiescence)
	g.background.Go(func() {
		switch err := g.snaps.read(); {
		case errors.Is(err, errNoState):
			g.missing.Store(true)
			g.replaceSnapshot()
		case err != nil:
			g.cfg.Logger.Warn("newest snapshot is not readable", "err", err)
		default:
			// Nothing else reads a kept state until the FSM is damaged too, and needs it.
			_ = g.checkKept(func(int) error { return g.ctx.Err() }) // damage is logged and repaired
		}
	})
	return nil
}

// checkHistory rejects a replica whose log is empty although it was written to, or does not reach back to the
// newest snapshot.
func (g *Group) checkHistory(snapshot uint64) error {
	first, err := g.log.FirstIndex()
	if err != nil {
		return err
	}
	term, err := g.log.GetUint64([]byte("CurrentTerm")) // Raft's key
	if err != nil {
		return err
	}
	switch any := snapshot > 0 || first > 0 || term > 0; {
	case g.cfg.Wrote && !any:
		return fault.New(fault.Corrupt, g.op("open"), "its log is empty, but had entries before")
	case first > snapshot+1:
		return fault.New(fault.Corrupt, g.op("open"),
			"a snapshot in %s is missing or damaged: the log begins with entry %d, the newest ends with %d",
			g.snaps.dir, first, snapshot)
	case any:
		return g.log.wrote()
	}
	return nil
}

// committedIn returns the commit index of the leader of a term, or false if this replica no longer leads that
// term. It reads the term after the index, because a later leader may have committed other entries.
func (g *Group) committedIn(term uint64) (uint64, bool) {
	<-g.opened
	index := g.raft.CommitIndex()
	return index, g.raft.CurrentTerm() == term
}

// sendEarly sends entries to the followers while this replica writes them, if it leads.
func (g *Group) sendEarly(entries []*raft.Log, own *writing) {
	select {
	case <-g.opened:
		if g.raft.State() == raft.Leader {
			g.unquiesce()
			g.trans.sendEarly(entries, own)
		}
	default:
	}
}

// restored aligns the log with a snapshot that was just installed.
func (g *Group) restored(index, term uint64) error { return g.log.align(index, term) }

// skipUndecodable records a committed entry that does not decode.
func (g *Group) skipUndecodable(index uint64, err error) {
	g.cfg.Logger.Error("committed entry has no effect", "index", index, "err", err)
	g.mu.Lock()
	defer g.mu.Unlock()
	g.undecodable = fault.Wrap(fault.Corrupt, fmt.Sprintf("apply entry %d of group %d", index, g.cfg.Group),
		err)
}

func (g *Group) raftConfig() *raft.Config {
	c := raft.DefaultConfig()
	c.LocalID = raft.ServerID(g.cfg.Self.String())
	c.HeartbeatTimeout, c.ElectionTimeout = g.cfg.HeartbeatTimeout, g.cfg.ElectionTimeout
	c.LeaderLeaseTimeout, c.CommitTimeout = g.cfg.LeaseTimeout, g.cfg.CommitTimeout
	c.BatchApplyCh, c.MaxAppendEntries = true, 64
	c.ShutdownOnRemove = false // a removed replica is closed by its owner
	c.NoLegacyTelemetry = true
	// Raft counts snapshot thresholds in entries. Here watch triggers snapshots by size, and
	// logStore.DeleteRange decides how much log to keep. One trailing entry keeps the log from becoming
	// empty.
	c.SnapshotInterval, c.SnapshotThreshold, c.TrailingLogs = 10000*time.Hour, 1<<62, 1
	return c
}

// fsmIsAhead reports whether the FSM has reached the newest snapshot, so that it need not be restored.
func (g *Group) fsmIsAhead() (bool, error) {
	op := g.op("open")
	applied, _ := g.cfg.FSM.Applied()
	last, err := g.log.LastIndex()
	if err != nil {
		return false, err
	}
	inSnapshot, meta, err := g.snaps.applied()
	if err != nil {
		return false, err
	}
	if meta != nil {
		last = max(last, meta.Index)
	}
	if applied > last {
		return false, fault.New(fault.Corrupt, op, "state machine is at %d, its log ends at %d", applied,
			last)
	}
	return applied >= inSnapshot, nil
}

// spawn runs f in the background unless the group is closing.
func (g *Group) spawn(f func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.closing {
		g.background.Go(f)
	}
}

// onFatal disconnects the replica and reports the error. It runs inside the failed write, before Raft sees
// it.
func (g *Group) onFatal(err error) {
	if g.stream != nil {
		g.stream.silence()
	}
	kind := fault.Internal
	if errors.Is(err, fault.Corrupt) {
		kind = fault.Corrupt
	}
	err = fault.Wrap(kind, g.op("run"), err)
	g.mu.Lock()
	g.fatal = err
	g.mu.Unlock()
	g.cfg.Logger.Error("raft log failed, replica stopped", "err", err)
	go g.cfg.OnFatal(err)
}

// await waits for a future of Raft, or for ctx.
func (g *Group) await(ctx context.Context, verb string, f raft.Future) error {
	done := make(chan error, 1)
	g.mu.Lock()
	if g.ctx.Err() != nil {
		g.mu.Unlock()
		return g.classify(verb, raft.ErrRaftShutdown)
	}
	g.futures.Go(func() { done <- f.Error() })
	g.mu.Unlock()
	select {
	case err := <-done:
		if errors.Is(err, raft.ErrNothingNewToSnapshot) {
			return err
		}
		return g.classify(verb, err)
	case <-ctx.Done():
		return &fault.Error{Kind: fault.Unavailable, Op: g.op(verb), Detail: ctx.Err().Error(),
			Cause: ErrOutcomeUnknown}
	}
}
