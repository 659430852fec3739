package mailstore

import (
	"time"

	"github.com/starling-swarm/starling/cluster/internal/statemachine"
)

// flushIfDue starts a flush once enough bytes were changed or freed. On a full disk it defers the flush: the
// changes are in the log, and a failed write would fail the store. The caller holds pending.mu.
func (s *Store) flushIfDue() {
	p := &s.pending
	due := float64(p.fresh.bytes+p.fresh.freed) >= p.dueAt*float64(s.share())
	if due && p.leaving == nil && p.disk.Fits(2*uint64(p.fresh.bytes)) {
		s.beginFlush(func(error) {})
	}
}

// beginFlush writes the fresh memtable to the file in the background while further entries are applied. It
// calls then before the next flush can start. The caller holds pending.mu, and no flush is in progress.
func (s *Store) beginFlush(then func(error)) {
	p := &s.pending
	db, m, written := s.db, p.fresh, make(chan struct{})
	p.leaving, p.written = m, written
	p.renew(m.at)
	now := time.Now()
	s.flushing.Store(&now)
	go func() {
		defer close(written)
		var table segmentTable
		err := guard("write mailbox store", func() error {
			return db.update(func(w *writer) error {
				table = w.after
				return s.write(w, m)
			})
		})
		s.flushing.Store(nil)
		p.mu.Lock()
		if err != nil {
			p.lost = s.fail(err)
			then(p.lost)
			p.mu.Unlock()
			return
		}
		p.mu.Unlock() // readers of the old tree have finished or have pinned its segments
		s.segments.setTree(table)
		s.Compact()
		then(nil)
		p.mu.Lock()
		defer p.mu.Unlock()
		p.leaving = nil
		s.onDisk.Store(m.at.index)
		m.release()
	}()
}

// flush returns once all entries applied before the call are on disk.
func (s *Store) flush() error {
	p := &s.pending
	for index := s.index.Load(); s.onDisk.Load() < index; p.await() {
		p.mu.Lock()
		if p.leaving == nil {
			s.beginFlush(func(error) {})
		}
		lost := p.lost
		p.mu.Unlock()
		if lost != nil {
			return lost
		}
	}
	return nil
}

// write writes a memtable to disk in one synced transaction.
func (s *Store) write(w *writer, m *memtable) error {
	for t := statemachine.Table(1); t < statemachine.TableCount; t++ {
		b, err := w.table(t)
		if err != nil {
			return err
		}
		for c := range m.inOrder(t) {
			if err := w.put(b, t, c); err != nil {
				return err
			}
		}
	}
	if err := w.compact(s.sparse(w.after, m.bytes), min(s.share(), maxCopied)); err != nil {
		return err
	}
	return s.pending.disk.Write("mailboxes", func() error { return w.commit(m.at) })
}
