package mailstore

import (
	"bytes"
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/fault"
)

// Compaction trades writes for space. Mail that expires in the order of its arrival needs next to none.
const (
	// A segment is compacted when its live fraction is below sparseShare.
	sparseShare = 0.3
	// Those below denseShare are too, sparsest first, while dead records exceed a share of the live ones or of the
	// disk's free space.
	denseShare  = 0.9
	deadPerLive = 0.2
	deadPerFree = 0.1

	// maxCopied limits the bytes that one flush copies.
	maxCopied = 8 << 20
	// compactPause is the time between two flushes that only compact.
	compactPause = time.Second
	// A compacted segment stays until the next snapshot. On a tight disk, compaction waits for that once such
	// segments have maxHeldTight bytes plus twice the size of the outline.
	maxHeldTight = 64 << 20
)

// sparse returns the segments of table that should be compacted now, sparsest first. writing is the size of the
// changes that need disk space too.
func (s *Store) sparse(table segmentTable, writing int) []uint32 {
	d, free := s.pending.disk, math.Inf(1)
	if room := d.Room(); room.Total > 0 {
		free = float64(room.Free)
	}
	ids := table.sparse(free, s.segments.full)
	if len(ids) == 0 || s.salvaging || !d.Spares(uint64(writing+maxCopied)+uint64(s.segments.full)) {
		return nil
	}
	if o := s.segments.newestOutline(); o != nil && d.Room().Tight && s.segments.held() >= maxHeldTight+2*o.Bytes {
		return nil
	}
	return ids
}

// sparse returns the segments to compact on a disk with free bytes, sparsest first. It allows slack dead bytes more
// than the shares do.
func (t segmentTable) sparse(free float64, slack uint32) (ids []uint32) {
	var live, dead float64
	for _, s := range t {
		if s.live > 0 {
			live, dead = live+float64(s.live), dead+float64(s.size-s.live)
		}
	}
	excess := dead - min(deadPerLive*live, deadPerFree*free) - float64(slack)
	fraction := func(id uint32) float64 { return float64(t[id].live) / float64(t[id].size) }
	sparsestFirst := func(a, b uint32) int { return cmp.Or(cmp.Compare(fraction(a), fraction(b)), cmp.Compare(a, b)) }
	for _, id := range slices.SortedFunc(maps.Keys(t), sparsestFirst) {
		s := t[id]
		if s.live == 0 {
			continue // the commit removes it
		}
		if !s.isSparse(denseShare) || !s.isSparse(sparseShare) && excess <= 0 {
			break
		}
		ids, excess = append(ids, id), excess-float64(s.size-s.live)
	}
	return ids
}

// Compact starts to compact segments in the background if any need it. Flushes do so themselves; call it when the
// disk's free space has changed.
func (s *Store) Compact() {
	if len(s.sparse(s.segments.treeTable(), 0)) > 0 && s.compacting.CompareAndSwap(false, true) {
		time.AfterFunc(compactPause, s.compactStep)
	}
}

// compactStep starts a flush, because no entry may arrive that would. The end of any flush calls Compact again.
func (s *Store) compactStep() {
	s.compacting.Store(false)
	s.mu.RLock()
	defer s.mu.RUnlock()
	p := &s.pending
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case s.leaving.Load() || s.failed.Load() != nil:
	case p.leaving != nil:
		s.Compact() // that flush may be past its own call
	case len(s.sparse(s.segments.treeTable(), p.fresh.bytes)) > 0:
		s.beginFlush(func(error) {})
	}
}

// compact copies the live records out of segments until it has copied budget bytes.
func (w *writer) compact(ids []uint32, budget int) error {
	b, err := w.table(statemachine.TableMail)
	if err != nil {
		return err
	}
	for _, id := range ids {
		s := w.after[id]
		if s.size != w.before[id].size {
			continue // its new records are not on disk yet
		}
		if budget <= 0 {
			break
		}
		budget -= int(s.live)
		w.after[id] = segment{s.class, s.size, 0} // so nothing is appended to it
		left := s.live
		err := w.segments.scan(id, s.size, func(at pointer, key, stored []byte) error {
			if !bytes.Equal(b.Get(key), at.encode(key, stored)) {
				return nil
			}
			left -= at.length
			return w.put(b, statemachine.TableMail, change{key: key, stored: stored})
		})
		if err == nil && left != 0 {
			err = fault.New(fault.Corrupt, "write mailbox store", "rows of segment %d are not pointed to", id)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
