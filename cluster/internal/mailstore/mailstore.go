// Package mailstore stores a replica's mailboxes: the state machine's tables in one bbolt file, and the
// envelopes in append-only segments beside it.
//
// Pass committed Raft entries to ApplyBatch in order, and read with Read, ReadAfter and Mailbox. Durability
// comes from Raft's log, so ApplyBatch only changes a memtable, which readers consult before the file. A
// memtable that has used its share of Options.Budget is flushed in one synced transaction while a new one
// takes further entries. Each transaction includes the applied index, so after a crash the file is the exact
// state at some entry, and the log supplies the rest.
//
// A snapshot is kept as an outline: the rows of the tree, with pointers into the segments in place of the
// envelopes. Each envelope is thus on disk once. A segment stays until neither the tree nor an outline lists it.
//
// Damaged data is never served. Open reads the tree and the newest segments, Check reads everything, every read
// verifies the row's checksum, and a panic or fault in bbolt counts as damage. A damaged record is healed in
// place, from a spare, from parity or from a peer (heal.go), while entries and readers go on (lacking.go).
// For other damage, Open and Restore return Corrupt; a
// store in use calls Options.OnFatal and then fails every call with Corrupt. See Repair.
//
// Rows, outlines and the snapshot stream: docs/internals/formats/storage.md, section 8.
package mailstore

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	berrors "go.etcd.io/bbolt/errors"

	"github.com/starling-swarm/starling/cluster/internal/disk"
	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// ErrNewer is wrapped by the error for a store or snapshot that a newer release wrote.
var ErrNewer = fault.ErrNewer

// Batch is one committed Raft entry.
type Batch struct {
	Index, Term uint64
	// statemachine.EncodeCommand; may be empty (a configuration entry moves only the index)
	Commands [][]byte
}

// Options configure a store. The zero value is valid.
type Options struct {
	// OnFatal, if not nil, is called once when the store fails: with Corrupt for damage, or Internal for a
	// failed write. All calls then fail with that kind until Restore. It runs on the failing goroutine and
	// must not call the store.
	OnFatal func(error)
	// Budget is the memory that the store shares with others. If nil, the store uses 8 MiB.
	Budget *Budget
	// SegmentBytes is the size at which a segment is full; 0 means 16 MiB.
	SegmentBytes uint32
	// Signatures, if not nil, caches the requests that were verified before they entered the log.
	Signatures *Signatures
	Disk       *disk.Disk   // monitor of the store's disk; may be nil
	Logger     *slog.Logger // nil discards
	// Peers, if not nil, returns the other replicas of the swarm.
	Peers func() []Peer
	// Exists says that the store was created before, and Applied that it has reached an entry. A tree that is missing or
	// behind is then Corrupt.
	Exists  bool
	Applied uint64
}

// Store is one replica's mailboxes. All methods may be called concurrently, but ApplyBatch and Restore only
// by one goroutine at a time.
type Store struct {
	dir, path  string
	onFatal    func(error)
	budget     *Budget
	counted    atomic.Bool // included in budget.stores
	signatures *Signatures
	logger     *slog.Logger
	peers      func() []Peer
	ctx        context.Context // of requests to peers; ends when the store closes
	cancel     context.CancelFunc
	unpin      func() // allows the deletion of segments, once the store has passed its checks

	mu rwLock // guards db against Restore and Close; taken before pending.mu
	db *database

	pending  pending
	segments segments
	suspects suspects
	incoming incoming

	scheduled   atomic.Bool                 // see flushSoon
	repairing   bool                        // Repair has it, so nothing runs in the background
	leaving     atomic.Bool                 // Restore or Close needs the file, so Check must abort
	flushing    atomic.Pointer[time.Time]   // start of the running flush; nil: none
	onDisk      atomic.Uint64               // the last entry in the file
	failed      atomic.Pointer[fault.Error] // the error returned to callers; nil: the store is healthy
	clock       atomic.Int64
	config      atomic.Pointer[statemachine.Config]
	index, term atomic.Uint64
}

// ApplyBatch applies entries in order and returns each command's statemachine.Result. Readers see the effects
// at once; they are on disk after the next flush. Entries at or below Applied are skipped and give a nil slice.
// On failure, nothing since the last flush reaches the disk, every Result has the error, and the store has
// failed: the caller must stop the replica.
func (s *Store) ApplyBatch(entries []Batch) [][]any {
	results := make([][]any, len(entries))
	if err := s.apply(entries, results); err != nil {
		for i, e := range entries {
			results[i] = make([]any, len(e.Commands))
			for j := range results[i] {
				results[i][j] = statemachine.Result{Err: err}
			}
		}
	}
	return results
}

func (s *Store) apply(entries []Batch, results [][]any) *fault.Error {
	if err := s.failed.Load(); err != nil {
		return err
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	s.pending.makeRoom(s.share())
	s.pending.mu.Lock()
	defer s.pending.mu.Unlock()
	err := guard("apply commands", func() error {
		return s.withRows(func(under *rows) {
			r := &edits{rows: under}
			r.wait = healWait // only for a record that was lost before it had a spare
			m := statemachine.New(r)
			at := s.pending.fresh.at
			for i, e := range entries {
				if e.Index <= at.index {
					continue
				}
				results[i] = make([]any, len(e.Commands))
				for j, c := range e.Commands {
					res := m.Apply(c, s.signatures.popVerified(c))
					if r.lacks != nil {
						s.withhold(&res, r.lacks)
						r.lacks = nil
					}
					detach(res.Response)
					results[i][j] = res
				}
				at.index, at.term = e.Index, e.Term
			}
			if r.err != nil {
				return
			}
			at.sum += r.sum
			s.pending.fresh.at = at
			s.note(m.Clock(), m.Config(), at.index, at.term)
			s.flushIfDue()
		})
	})
	if err != nil {
		return s.fail(err) // with the lock held, so that nobody reads or flushes half of an entry
	}
	return nil
}

// detach copies the envelope bodies of a response out of the transaction's memory.
func detach(resp *envelope.Response) {
	if resp == nil {
		return
	}
	for i := range resp.Results {
		detachAll(resp.Results[i].Envelopes)
	}
}

func detachAll(envs []envelope.Envelope) {
	for i := range envs {
		envs[i].Body = append([]byte(nil), envs[i].Body...)
	}
}

// Applied returns the last entry that was applied.
func (s *Store) Applied() (index, term uint64) { return s.index.Load(), s.term.Load() }

// Clock returns the state's clock; 0 before the first command.
func (s *Store) Clock() unixms.Time { return unixms.Time(s.clock.Load()) }

// Config returns the last Config applied.
func (s *Store) Config() statemachine.Config { return *s.config.Load() }

// Owns reports whether the last Config applied gives the swarm a slot.
func (s *Store) Owns(slot ident.Slot) bool { return s.config.Load().Slots.Has(slot) }

func (s *Store) note(clock unixms.Time, config statemachine.Config, index, term uint64) {
	s.clock.Store(int64(clock))
	s.config.Store(&config)
	s.term.Store(term)
	s.index.Store(index)
}

// view runs fn on a consistent state. If fn needs a damaged record, view heals that and runs fn again.
func (s *Store) view(fn func(*statemachine.View)) *fault.Error {
	healed := make(map[pointer]bool) // a failing disk may lose a record again
	for {
		lacks, err := s.viewRows(func(r *rows) { fn(statemachine.NewView(r)) })
		if lacks == nil || healed[lacks.at] {
			return err
		}
		if err := s.healFirst(lacks); err != nil {
			return err
		}
		healed[lacks.at] = true
	}
}

// viewRows runs fn once. If fn needed a damaged record, viewRows returns that with errHealing.
func (s *Store) viewRows(fn func(*rows)) (lacks *record, _ *fault.Error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	s.pending.mu.RLock()
	defer s.pending.mu.RUnlock()
	if err := s.failed.Load(); err != nil {
		return nil, err
	}
	err := guard("read mailbox store", func() error {
		return s.withRows(func(r *rows) {
			fn(r)
			lacks = r.lacks
		})
	})
	if lacks != nil {
		return lacks, errHealing()
	}
	if err != nil {
		return nil, s.fail(err)
	}
	return nil, nil
}

// database returns the open file, which a restore may close at any time.
func (s *Store) database() *database {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.db
}

// fail marks the store as failed, reports the first failure to onFatal, and returns the error for callers.
func (s *Store) fail(err error) *fault.Error {
	if errors.Is(err, berrors.ErrDatabaseNotOpen) {
		return fault.New(fault.Unavailable, "use mailbox store", "the store is closed")
	}
	told := fault.New(fault.KindOf(err), "use mailbox store", "this replica's store failed: see the "+
		"node's log")
	if s.failed.CompareAndSwap(nil, told) && s.onFatal != nil {
		s.onFatal(classified("use mailbox store", err))
	}
	return told
}

func orNil(e *fault.Error) error {
	if e == nil {
		return nil
	}
	return e
}

// Close flushes the store unless it has failed, waits for open snapshots, and closes the file.
func (s *Store) Close() error { return s.close(s.failed.Load() == nil) }

// Crash closes the file without a flush, as the end of the process would.
func (s *Store) Crash() error { return s.close(false) }

func (s *Store) close(flush bool) (err error) {
	s.leaving.Store(true)
	s.Interrupt()
	s.suspects.running.Wait()
	if s.counted.Swap(false) {
		s.budget.stores.Add(-1)
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	if flush {
		err = s.flush()
	}
	s.pending.await()
	s.segments.pin() // never unpinned: a late Check must not delete the next store's segments
	return classified("close mailbox store", errors.Join(err, s.db.Close()))
}
