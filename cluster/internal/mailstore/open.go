package mailstore

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"time"

	"go.etcd.io/bbolt"

	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/safefile"
)

// Open opens or creates the store in dir. It reads the tree and the newest segments, where a crash is most likely to
// have done damage. If it fails, it has deleted no segment.
//
// Errors: Invalid (ErrNewer), Corrupt (see Repair), Unavailable (in use by another process), Internal.
func Open(dir string, o Options) (*Store, error) {
	s, err := openTree(context.Background(), dir, o)
	if err != nil {
		return nil, err
	}
	if err := s.start(); err != nil {
		_ = s.Crash() // nothing was applied
		return nil, classified("open mailbox store", err)
	}
	return s, nil
}

func (s *Store) start() error {
	if err := s.checkAtOpen(); err != nil {
		return err
	}
	if err := errors.Join(os.MkdirAll(s.segments.dir, 0o700), os.MkdirAll(filepath.Join(s.dir, outlinesDir), 0o700),
		safefile.SyncDir(s.dir)); err != nil {
		return err
	}
	if err := s.sortOutUnlisted(); err != nil {
		return err
	}
	s.unpin()
	if err := s.protect(s.db); err != nil {
		return err
	}
	s.suspect()
	s.Compact()
	return nil
}

// sortOutUnlisted handles the segments that neither the tree nor an outline lists. Normally a crash has left them, and
// the log has their records. In a store that was repaired, they may be the only copy of something.
func (s *Store) sortOutUnlisted() error {
	unlisted, err := s.segments.load()
	switch {
	case err != nil:
	case exists(filepath.Join(s.dir, incomingDir)):
		s.segments.stage(unlisted)
	case exists(filepath.Join(s.dir, asideDir)):
		for _, id := range unlisted {
			err = errors.Join(err, setAside(s.dir, s.segments.path(id)))
		}
	}
	return err
}

// openTree opens a store without reading or deleting a segment.
func openTree(ctx context.Context, dir string, o Options) (*Store, error) {
	s := &Store{dir: dir, path: filepath.Join(dir, fileName), onFatal: o.OnFatal, signatures: o.Signatures,
		budget: cmp.Or(o.Budget, &Budget{Bytes: 8 << 20}), logger: cmp.Or(o.Logger, slog.New(slog.DiscardHandler)),
		peers: o.Peers, mu: newRWLock(), pending: pending{disk: o.Disk, mu: newRWLock()},
		suspects: suspects{turn: newRWLock(), ids: make(map[uint32]bool)}}
	if s.peers == nil {
		s.peers = func() []Peer { return nil }
	}
	s.segments.dir, s.segments.full = filepath.Join(dir, segmentsDir), cmp.Or(o.SegmentBytes, 16<<20)
	s.unpin = s.segments.pin()
	if err := removeIfThere(s.path + ".restore"); err != nil {
		return nil, fault.Wrap(fault.Internal, "open mailbox store", err)
	}
	if _, err := os.Stat(s.path); errors.Is(err, fs.ErrNotExist) && !o.Exists {
		if err := s.createTree(); err != nil {
			return nil, classified("create mailbox store", err)
		}
	}
	if exists(filepath.Join(dir, asideDir)) {
		// Lost files may still be put back, so their numbers must not be used again. Numbers grow slower than the time.
		s.segments.last = uint32(min(max(time.Now().Unix(), 0), math.MaxUint32*3/4))
	}
	var err error
	if s.db, err = openFile(s.path, &s.segments); err != nil {
		return nil, err
	}
	if err = s.loadOutlines(); err == nil {
		err = s.reload()
	}
	if index, _ := s.Applied(); err == nil && index < o.Applied {
		err = fault.New(fault.Corrupt, "open mailbox store", "%s ends at entry %d, want %d", s.path, index, o.Applied)
	}
	if err != nil {
		_ = s.db.Close() // nothing was written
		return nil, err
	}
	s.suspects.add(s.loadSuspects())
	s.ctx, s.cancel = context.WithCancel(ctx)
	s.counted.Store(true)
	s.budget.stores.Add(1)
	return s, nil
}

// createTree creates an empty tree. If there are segments already, the store counts as repaired.
func (s *Store) createTree() error {
	dir := s.dir
	if files, _ := os.ReadDir(s.segments.dir); len(files) > 0 {
		dir = filepath.Join(dir, asideDir)
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	return makeFile(s.path)
}

// Inspect returns the last entry and the statistics in the tree of a closed store, and changes nothing.
// Errors: Corrupt, Unavailable (in use), Internal.
func Inspect(dir string) (index, term uint64, st Stats, err error) {
	path := filepath.Join(dir, fileName)
	if _, err := checkTree(path, unmetered); err != nil {
		return 0, 0, st, err
	}
	err = viewFile(path, func(tx *bbolt.Tx) error {
		at, err := readApplied(tx)
		r := &rows{tx: tx, pending: new(pending)}
		index, term, st = at.index, at.term, statsOf(statemachine.NewView(r))
		return cmp.Or(err, r.err)
	})
	return index, term, st, err
}
