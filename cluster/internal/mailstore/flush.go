package mailstore

import (
	"time"

	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/envelope"
)

// flushIfDue starts a flush once enough bytes were changed or freed. On a full disk it defers the flush: the
// changes are in the log, and a failed write would fail the store. The caller holds pending.mu.
func (s *Store) flushIfDue() {
	p := &s.pending
	due := float64(p.fresh.bytes+p.fresh.freed) >= p.dueAt*float64(s.share())
	if (due || s.urgency() == atOnce) && p.leaving == nil && p.disk.Fits(2*uint64(p.fresh.bytes)) {
		s.beginFlush(func(error) {})
	}
	if s.urgency() > whenDue {
		s.flushSoon()
	}
}

// urgency says how soon a memtable is flushed. Until then the log has its rows just once, which is not enough for
// permanent ones if the swarm has no other replica.
type urgency int

const (
	whenDue urgency = iota
	soon            // it has a permanent record
	atOnce          // it changes who controls an account or a group
)

// urgencyOf returns the urgency of a new row of TableMail.
func urgencyOf(key, stored []byte) urgency {
	switch ns, class := statemachine.NamespaceOf(key), classOf(stored); {
	case ns == envelope.Certs || ns == envelope.GroupLog:
		return atOnce
	case isVital(key, class) || ns == envelope.Blobs && class == permanentClass:
		return soon
	}
	return whenDue
}

// urgency returns that of the fresh memtable. The caller holds pending.mu.
func (s *Store) urgency() urgency {
	if s.config.Load().Replicas != 1 {
		return whenDue
	}
	return s.pending.fresh.urgency
}

// flushPause is the delay of flushSoon.
const flushPause = time.Second

// flushSoon schedules a flush for urgent rows or for compaction, because no entry may arrive that would start one.
func (s *Store) flushSoon() {
	if s.scheduled.CompareAndSwap(false, true) {
		time.AfterFunc(flushPause, s.scheduledFlush)
	}
}

func (s *Store) scheduledFlush() {
	s.scheduled.Store(false)
	s.mu.RLock()
	defer s.mu.RUnlock()
	p := &s.pending
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case s.leaving.Load() || s.failed.Load() != nil:
	case p.leaving != nil:
		s.flushSoon()
	case s.urgency() > whenDue && p.disk.Fits(2*uint64(p.fresh.bytes)),
		s.wantsCompaction(p.fresh.bytes):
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

// Flush returns once all entries applied before the call are on disk. Errors: those of the failed or closed store.
func (s *Store) Flush() error {
	if err := s.failed.Load(); err != nil {
		return err
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.flush()
}

func (s *Store) flush() error {
	p := &s.pending
	for index := s.index.Load(); s.onDisk.Load() < index; p.await() {
		p.mu.Lock()
		if err := s.failed.Load(); err != nil { // the memtable may have half of an entry
			p.mu.Unlock()
			return err
		}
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
	if batch, loan := s.nextBatch(w.after, m.bytes); len(batch) > 0 {
		repay, ok := s.pending.disk.Lend(loan)
		defer repay()
		if ok {
			damaged, err := w.compact(batch)
			if err != nil {
				return err
			}
			s.suspect(damaged...)
		}
	}
	return s.pending.disk.Write("mailboxes", func() error { return w.commit(m.at) })
}
