package mailstore

import (
	"errors"
	"io"

	"go.etcd.io/bbolt"

	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/fault"
)

// Snapshot is the state at one applied index. It holds a read transaction: release it soon.
type Snapshot struct {
	store *Store
	at    position

	ready chan struct{} // closed when the flush of that state has ended; the fields below are then set
	tx    *bbolt.Tx
	unpin func()
	err   error
}

// Snapshot captures the current state for Keep or Persist, which wait until that state has been flushed. The
// caller must release it.
func (s *Store) Snapshot() (*Snapshot, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	p, db := &s.pending, s.db
	for p.mu.Lock(); p.leaving != nil && p.lost == nil; p.mu.Lock() {
		p.mu.Unlock()
		p.await()
	}
	defer p.mu.Unlock()
	if p.lost != nil {
		return nil, p.lost
	}
	if err := s.failed.Load(); err != nil {
		return nil, err
	}
	snap := &Snapshot{store: s, at: p.fresh.at, ready: make(chan struct{}), unpin: func() {}}
	hold := func(err error) {
		defer close(snap.ready)
		snap.err = err
		if err != nil {
			return
		}
		snap.unpin = s.segments.pin()
		if err := guard("snapshot mailbox store", func() (err error) {
			snap.tx, err = db.begin(false)
			return err
		}); err != nil {
			snap.err = s.fail(classified("snapshot mailbox store", err))
		}
	}
	if s.onDisk.Load() == snap.at.index {
		hold(nil)
	} else {
		s.beginFlush(hold)
	}
	return snap, nil
}

// keepState keeps a snapshot of the current state.
func (s *Store) keepState() (Kept, error) {
	snapshot, err := s.Snapshot()
	if err != nil {
		return Kept{}, err
	}
	defer snapshot.Release()
	return snapshot.Keep()
}

// Applied returns the entry that the snapshot was taken after.
func (s *Snapshot) Applied() (index, term uint64) { return s.at.index, s.at.term }

// Release frees the snapshot.
func (s *Snapshot) Release() {
	<-s.ready
	if s.tx != nil {
		_ = s.tx.Rollback() // loses nothing for a read transaction; a second release is harmless
	}
	s.unpin()
}

// Persist writes the snapshot's stream to w. Equal states give equal bytes. Errors: Corrupt (a damaged row),
// and those of w.
func (s *Snapshot) Persist(w io.Writer) error {
	return s.read(func() error {
		files := s.store.resolver(s.tx, unhurried)
		defer files.close()
		return snapshotFormat.writeTables(w, s.tx, s.at, statemachine.TableCount, files.value)
	})
}

// Keep writes the snapshot's outline, which stays until Prune. It reads no segment. Errors: Corrupt (a damaged row),
// Limited (disk space), Internal.
func (s *Snapshot) Keep() (kept Kept, err error) {
	err = s.read(func() error {
		table, err := readSegments(s.tx)
		if err != nil {
			return err
		}
		// A replica's own snapshot frees the log and the segments of deleted mail.
		room := roomMeter{spares: s.store.pending.disk.SparesWithReserve}
		kept, err = s.store.writeOutline(s.at, table, room, func(row rowFunc) error {
			return eachRow(s.tx, statemachine.TableCount, row)
		})
		return err
	})
	return kept, err
}

// read calls fn once s.tx is set. Damage fails the store.
func (s *Snapshot) read(fn func() error) error {
	<-s.ready
	if s.err != nil {
		return s.err
	}
	err := guard("snapshot mailbox store", fn)
	if errors.Is(err, errPostponed) {
		return errHealing()
	}
	if errors.Is(err, fault.Corrupt) {
		_ = s.store.fail(err)
	}
	return err
}
