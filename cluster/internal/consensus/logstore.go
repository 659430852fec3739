package consensus

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/starling-swarm/starling/cluster/internal/disk"
	"github.com/starling-swarm/starling/internal/fault"
)

// durable stores a replica's entries and, just as durably, its votes. Any implementation of Raft's contract
// will do; each group uses a raft-wal.
type durable interface {
	raft.LogStore
	raft.StableStore
	Close() error
}

// errStopped is returned for writes after a failed write or a crash.
var errStopped = errors.New("the log accepts no more writes")

// logHooks let tests stall or fail the log.
type logHooks struct {
	store func(logs []*raft.Log) error // called before entries are written; an error simulates a failed fsync
	vote  func() error                 // called before a term or vote is written
}

// logStore wraps a durable log. It caches the newest entries, tracks sizes for snapshots and retention, and
// allows no write after a failed one.
//
// After a failed fsync the kernel may have dropped the pages and marked them clean, so a second fsync would
// report success for lost data. The first failure therefore stops the replica, and the process exits.
type logStore struct {
	disk          durable
	watched       *disk.Disk // the disk that holds the files
	retain        int64      // bytes of log kept after compaction
	segment       int64      // bytes kept if the disk is nearly full
	hooks         logHooks
	onFatal       func(error)                 // called once, before the failed write returns
	early         func([]*raft.Log, *writing) // called before entries are written
	onSnapshotDue func()                      // called when the log has grown enough for a snapshot
	onWrite       func() error                // called after the first write, then set to nil

	mu      sync.Mutex
	stopped bool
	damaged bool // an entry could not be read
	cache   logCache
	ledger  ledger
	reading bool              // Raft is starting and reads the log once, in order
	lists   []memberList      // from configuration entries, in index order
	points  map[uint64]uint64 // index and term of the last entry in each snapshot
	covered uint64            // the last entry in any snapshot
}

func openLog(cfg Config, log hclog.Logger, onFatal func(error), crowded func()) (*logStore, error) {
	// A new log would take the place of one that the operator may still put back.
	meta := filepath.Join(cfg.Dir, "log", walMetaFile)
	if _, err := os.Stat(meta); cfg.Wrote && errors.Is(err, fs.ErrNotExist) {
		return nil, fault.New(fault.Corrupt, "open log", "%s is missing", meta)
	}
	w, err := openWAL(filepath.Join(cfg.Dir, "log"), cfg.WALSegmentBytes, log, nil, cfg.Disk)
	if err != nil {
		return nil, err
	}
	return &logStore{
		early: func([]*raft.Log, *writing) {},
		disk:  w, watched: cfg.Disk, retain: cfg.RetainBytes, segment: int64(cfg.WALSegmentBytes),
		hooks: cfg.hooks, onFatal: onFatal, onSnapshotDue: crowded, reading: true,
		points: make(map[uint64]uint64),
		cache:  logCache{limit: cfg.CacheBytes},
		ledger: ledger{retain: cfg.RetainBytes, limit: cfg.SnapshotBytes}, onWrite: cfg.OnWrite,
	}, nil
}

// wrote calls onWrite after the first write, before that is acknowledged. Raft serializes its writes.
func (s *logStore) wrote() error {
	if s.onWrite == nil {
		return nil
	}
	err := s.onWrite()
	if err == nil {
		s.onWrite = nil
	}
	return err
}

func (s *logStore) FirstIndex() (uint64, error) { return s.disk.FirstIndex() }
func (s *logStore) LastIndex() (uint64, error)  { return s.disk.LastIndex() }

// GetLog reads an entry, from the cache if possible. Raft panics if it cannot read an entry to apply, so a
// running Raft gets an empty entry instead of a damaged one. By then the replica has stopped and applies
// nothing.
func (s *logStore) GetLog(index uint64, out *raft.Log) error {
	s.mu.Lock()
	hit := s.cache.get(index, out)
	s.mu.Unlock()
	if hit {
		return nil
	}
	err := s.read(index, out)
	s.mu.Lock()
	defer s.mu.Unlock()
	if term, ok := s.points[index]; ok && errors.Is(err, raft.ErrLogNotFound) {
		*out = raft.Log{Index: index, Term: term, Type: pointOnly}
		return nil
	}
	if err == nil && s.reading {
		s.account(out)
	}
	if errors.Is(err, fault.Corrupt) && !s.reading {
		s.damaged = true
		s.mu.Unlock()
		s.fail(err)
		s.mu.Lock()
		*out, err = raft.Log{Index: index, Type: raft.LogCommand}, nil
	}
	return err
}

// isDamaged reports whether an entry could not be read, so that Raft got an empty one instead.
func (s *logStore) isDamaged() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.damaged
}

// read reads an entry from disk. It checks the first index because raft-wal still returns deleted entries
// that are in its newest segment.
func (s *logStore) read(index uint64, out *raft.Log) error {
	first, err := s.disk.FirstIndex()
	if err != nil {
		return err
	}
	if index < first {
		return raft.ErrLogNotFound
	}
	return s.disk.GetLog(index, out)
}

// started ends the startup phase, in which reads are accounted for like writes.
func (s *logStore) started() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reading = false
}

func (s *logStore) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }

// StoreLogs appends entries; they are on disk when it returns.
func (s *logStore) StoreLogs(logs []*raft.Log) error {
	if s.isStopped() {
		return errStopped
	}
	own := &writing{done: make(chan struct{})}
	s.early(logs, own)
	err := s.watched.Write("log", func() error { return s.write(logs) })
	own.err = err
	close(own.done)
	if err != nil {
		s.fail(fmt.Errorf("write log: %w", err))
		return err
	}
	s.mu.Lock()
	for _, l := range logs {
		s.cache.add(l)
		s.account(l)
	}
	crowded := s.ledger.grown >= s.ledger.limit
	s.mu.Unlock()
	if crowded {
		s.onSnapshotDue()
	}
	return nil
}

// account records an entry's size and configuration. s.mu must be held.
func (s *logStore) account(l *raft.Log) {
	s.ledger.add(l.Index, len(l.Data))
	if l.Type == raft.LogConfiguration {
		s.lists = append(s.lists, memberList{l.Index, raft.DecodeConfiguration(l.Data)})
		s.lists = s.lists[max(0, len(s.lists)-maxLists):]
	}
}

// memberList is a list of members and the index of its entry.
type memberList struct {
	index uint64
	conf  raft.Configuration
}

// maxLists is how many member lists are kept: the current one, and those that may be rolled back.
const maxLists = 16

// indexOf returns the index of the newest entry that holds the list conf, or 0.
func (s *logStore) indexOf(conf raft.Configuration) uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range slices.Backward(s.lists) {
		if slices.Equal(l.conf.Servers, conf.Servers) {
			return l.index
		}
	}
	return 0
}

// grown returns the bytes appended since the last snapshot started.
func (s *logStore) grown() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.ledger.grown
}

// snapshotBegins resets the growth counter. A failed snapshot is retried only after as much growth again.
func (s *logStore) snapshotBegins() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ledger.grown = 0
}

func (s *logStore) write(logs []*raft.Log) error {
	if s.hooks.store != nil {
		if err := s.hooks.store(logs); err != nil {
			return err
		}
	}
	if err := s.disk.StoreLogs(logs); err != nil {
		return err
	}
	return s.wrote()
}

// DeleteRange deletes a prefix or a suffix of the log. When Raft compacts the prefix that a snapshot covers,
// the newest bytes are kept for lagging followers. All other deletions are part of the protocol and are
// carried out exactly.
func (s *logStore) DeleteRange(first, last uint64) error {
	if s.isStopped() {
		return errStopped
	}
	end, err := s.disk.LastIndex()
	if err != nil || end == 0 {
		return err
	}
	s.mu.Lock()
	if last < end {
		s.ledger.retain = s.retain
		if s.watched.Room().Level >= disk.Low {
			s.ledger.retain = min(s.retain, s.segment)
		}
		last = min(last, s.ledger.deletable(), s.covered) // Raft assumes that snapshots end later
		s.cache.dropThrough(last)
	} else {
		s.cache.dropFrom(first)
		s.ledger.dropFrom(first)
		for n := len(s.lists); n > 0 && s.lists[n-1].index >= first; n-- {
			s.lists = s.lists[:n-1]
		}
	}
	s.mu.Unlock()
	if last < first {
		return nil
	}
	return s.truncate(first, last)
}

// trim compacts the log up to the newest snapshot when the disk is full, with the reduced retention.
func (s *logStore) trim() error {
	first, err := s.disk.FirstIndex()
	s.mu.Lock()
	covered := s.covered
	s.mu.Unlock()
	if err != nil || covered <= first {
		return err
	}
	return s.DeleteRange(first, covered)
}

func (s *logStore) truncate(first, last uint64) error {
	err := s.watched.Write("log", func() error { return s.disk.DeleteRange(first, last) })
	if err != nil {
		s.fail(fmt.Errorf("truncate log: %w", err))
	}
	return err
}

func (s *logStore) Get(key []byte) ([]byte, error)       { return s.disk.Get(key) }
func (s *logStore) GetUint64(key []byte) (uint64, error) { return s.disk.GetUint64(key) }

// Set stores a vote.
func (s *logStore) Set(key, value []byte) error {
	return s.vote(func() error { return s.disk.Set(key, value) })
}

// SetUint64 stores a term.
func (s *logStore) SetUint64(key []byte, value uint64) error {
	return s.vote(func() error { return s.disk.SetUint64(key, value) })
}

// vote writes a term or a vote. It never returns an error, because Raft would panic and take the process's
// other replicas down before OnFatal handles this one. That is safe: after a failure the replica is
// disconnected and its log rejects entries, so no peer can act on a vote that is not on disk.
func (s *logStore) vote(write func() error) error {
	if s.isStopped() {
		return nil
	}
	err := s.watched.Write("vote", func() error {
		if s.hooks.vote != nil {
			if err := s.hooks.vote(); err != nil {
				return err
			}
		}
		if err := write(); err != nil {
			return err
		}
		return s.wrote()
	})
	if err != nil {
		s.fail(fmt.Errorf("write vote: %w", err))
	}
	return nil
}

// fail permanently stops all writes and notifies the group once.
func (s *logStore) fail(err error) {
	if s.stop() {
		s.onFatal(err)
	}
}

// stop rejects all further writes. It returns false if the log was already stopped.
func (s *logStore) stop() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	was := s.stopped
	s.stopped = true
	return !was
}

func (s *logStore) isStopped() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.stopped
}

// Close closes the files.
func (s *logStore) Close() error {
	s.stop()
	return s.disk.Close()
}
