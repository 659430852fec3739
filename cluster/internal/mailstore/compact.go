package mailstore

import (
	"bytes"
	"cmp"
	"errors"
	"maps"
	"math"
	"slices"

	"github.com/starling-swarm/starling/cluster/internal/disk"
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
	// pagesPerCopied estimates the bytes of the tree that copying one byte rewrites: a page for each row of 1 KiB.
	pagesPerCopied = 4
	// A compacted segment stays until the next snapshot. On a tight disk, compaction waits for that once such
	// segments have maxHeldTight bytes plus twice the size of the outline.
	maxHeldTight = 64 << 20
)

// nextBatch returns the segments of table that the next flush should compact, and the space that this needs. writing is
// the size of the flush's own changes.
func (s *Store) nextBatch(table segmentTable, writing int) (batch []uint32, loan disk.Loan) {
	d := s.pending.disk
	room, free, slack := d.Room(), math.Inf(1), s.segments.full
	if room.Total > 0 {
		free = float64(room.Free)
	}
	if room.Tight {
		slack = 0
	}
	ids := table.sparse(free, slack)
	if len(ids) == 0 || s.repairing || len(s.suspects.list()) > 0 {
		return nil, loan
	}
	var outlineBytes uint64
	if o := s.segments.newestOutline(); o != nil {
		outlineBytes = o.Bytes
	}
	held := s.segments.held()
	if room.Tight && held >= maxHeldTight+2*outlineBytes {
		return nil, loan
	}
	larger := disk.Loan{Gain: held}
	for _, id := range ids {
		larger.Gain += uint64(table[id].size - table[id].live)
	}
	// The snapshot that frees the segments must fit after the copies.
	fixed := uint64(writing) + outlineBytes + roomCheck
	treeBytes := fileSize(s.path)
	var copied uint64
	for _, id := range ids {
		if copied >= uint64(min(s.share(), maxCopied)) {
			break
		}
		copied += uint64(table[id].live)
		larger.Bytes = fixed + copied + min(pagesPerCopied*copied, treeBytes)
		if !d.Affords(larger) {
			break
		}
		batch, loan = append(batch, id), larger
	}
	return batch, loan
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
	if s.wantsCompaction(0) {
		s.flushSoon()
	}
}

// wantsCompaction reports whether a flush of writing bytes would compact a segment.
func (s *Store) wantsCompaction(writing int) bool {
	batch, _ := s.nextBatch(s.segments.treeTable(), writing)
	return len(batch) > 0
}

// compact copies the live records out of segments. It leaves damaged records where they are, and returns their segments.
func (w *writer) compact(ids []uint32) (damaged []uint32, _ error) {
	b, err := w.table(statemachine.TableMail)
	if err != nil {
		return nil, err
	}
	for _, id := range ids {
		s := w.after[id]
		if s.size != w.before[id].size {
			// Its new records are not on disk yet. It gets no more, so that the next flush can compact it.
			if w.tails[s.class] == id {
				delete(w.tails, s.class)
			}
			continue
		}
		w.after[id] = segment{s.class, s.size, 0} // so nothing is appended to it
		var failed error
		move := func(at pointer, key, stored []byte) error {
			if bytes.Equal(b.Get(key), at.encode(key, stored)) {
				s.live -= at.length
				failed = w.put(b, statemachine.TableMail, change{key: key, stored: stored})
			}
			return failed
		}
		err := w.segments.scan(id, s.size, move)
		if failed == nil && errors.Is(err, fault.Corrupt) {
			err = w.eachIntact(id, move)
		} else if err == nil && s.live != 0 {
			err = fault.New(fault.Corrupt, "write mailbox store", "rows of segment %d are not pointed to", id)
		}
		if err != nil {
			return nil, err
		}
		w.after[id] = s
		if s.live != 0 {
			damaged = append(damaged, id)
		}
	}
	return damaged, nil
}

// eachIntact is segments.scan for a segment with damage, behind which only the tree can find the records.
func (w *writer) eachIntact(id uint32, record func(at pointer, key, stored []byte) error) error {
	records, err := collectInTree(w.tx, nil, func(_ []byte, at pointer) bool { return at.segment == id })
	if err != nil {
		return err
	}
	files := resolver{segments: w.segments}
	defer files.close()
	for _, r := range records {
		if b, _ := files.read(r.at); r.isIntact(b) {
			if err := record(r.at, r.key, b[len(r.head()):]); err != nil {
				return err
			}
		}
	}
	return nil
}
