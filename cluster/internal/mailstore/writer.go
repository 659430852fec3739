package mailstore

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"maps"
	"os"
	"slices"
	"time"

	"go.etcd.io/bbolt"

	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/safefile"
)

// lives holds the longest lifetime of each expiry class; one more class holds permanent envelopes. Envelopes
// with similar arrival times and lifetimes share a segment, which can then be deleted without copying. Each
// class costs one sync per flush, so there are few.
var lives = []time.Duration{time.Hour, 2 * 24 * time.Hour, 14 * 24 * time.Hour, 90 * 24 * time.Hour}

func classOf(stored []byte) uint8 {
	life, ends := statemachine.LifeOf(stored[:len(stored)-4])
	if !ends {
		return uint8(len(lives))
	}
	class, _ := slices.BinarySearch(lives, life)
	return uint8(class)
}

// writer is one transaction on the tree and its segments. Records are synced before the tree points to them,
// and a segment is deleted only after a tree without it is synced, so a crash leaves the old or the new state.
type writer struct {
	tx       *bbolt.Tx
	segments *segments
	before   segmentTable // as the tree has them
	after    segmentTable
	tails    map[uint8]*tail // by class
	opened   []*tail
}

// tail is a segment that is appended to.
type tail struct {
	id   uint32
	file *os.File
	out  *bufio.Writer
}

// update runs fn with a writer, which fn commits.
func (d *database) update(fn func(*writer) error) error {
	tx, err := d.begin(true)
	if err != nil {
		return err
	}
	defer func() { _ = tx.Rollback() }() // releases bbolt's lock if a damaged page makes Commit panic
	w := &writer{tx: tx, segments: d.segments, tails: make(map[uint8]*tail)}
	if w.before, err = readSegments(tx); err != nil {
		return err
	}
	w.after = maps.Clone(w.before)
	defer func() {
		for _, t := range w.opened {
			_ = t.file.Close() // committed data was synced
		}
	}()
	return fn(w)
}

func readSegments(tx *bbolt.Tx) (segmentTable, error) {
	table := make(segmentTable)
	if b := tx.Bucket(bucketSegments); b != nil { // schema 3 had none
		return table, b.ForEach(table.add)
	}
	return table, nil
}

// table returns the bucket of a table.
func (w *writer) table(t statemachine.Table) (*bbolt.Bucket, error) {
	b := w.tx.Bucket(bucketOf(t))
	if b == nil {
		return nil, fault.New(fault.Corrupt, "write mailbox store", "table %d is missing", t)
	}
	if t != statemachine.TableDup { // whose keys are hashes
		b.FillPercent = 0.9 // most rows are appended, not inserted between others
	}
	return b, nil
}

// put applies a change to the bucket b of table t.
func (w *writer) put(b *bbolt.Bucket, t statemachine.Table, c change) error {
	if t == statemachine.TableMail && c.below {
		if old := b.Get(c.key); isPointer(t, old) {
			if err := w.release(c.key, old); err != nil {
				return err
			}
		}
	}
	if c.stored == nil {
		return b.Delete(c.key)
	}
	if t != statemachine.TableMail || len(c.stored) <= maxInline && !isPointer(t, c.stored) {
		return b.Put(c.key, c.stored)
	}
	p, err := w.append(c.key, c.stored)
	if err != nil {
		return err
	}
	return b.Put(c.key, p.encode(c.key, c.stored))
}

// release subtracts a record that is no longer referenced from its segment's live bytes.
func (w *writer) release(key, stored []byte) error {
	p, err := decodePointer(key, stored)
	if err != nil {
		return err
	}
	s := w.after[p.segment]
	if s.live < p.length {
		return fault.New(fault.Corrupt, "write mailbox store", "segment %d does not count row %x", p.segment,
			key)
	}
	s.live -= p.length
	w.after[p.segment] = s
	return nil
}

// syncStep is the number of segment bytes per sync. Log writes, for which clients wait, can proceed between two
// syncs.
const syncStep = 1 << 20

// append adds a record to the newest segment of its class.
func (w *writer) append(key, stored []byte) (pointer, error) {
	class := classOf(stored)
	t := w.tails[class]
	if t == nil || w.after[t.id].size >= w.segments.full {
		var err error
		if t, err = w.open(class, w.newest(class)); err != nil {
			return pointer{}, err
		}
	}
	s := w.after[t.id]
	p := pointer{t.id, s.size, uint32(recordHeader + len(key) + len(stored))}
	w.after[t.id] = segment{class, s.size + p.length, s.live + p.length}
	head := appendU32(t.out.AvailableBuffer(), uint32(len(key))<<24|uint32(len(stored)))
	_, _ = t.out.Write(append(head, key...)) // bufio errors are sticky
	_, err := t.out.Write(stored)
	if err == nil && s.size/syncStep != (s.size+p.length)/syncStep {
		err = t.file.Sync()
	}
	return p, err
}

// newest returns the segment that takes the next record of a class; 0: a new one. A sparse segment takes no
// more, because compact skips those that grow, and a quiet swarm needs years to fill one.
func (w *writer) newest(class uint8) (newest uint32) {
	for id, s := range w.after {
		if s.class == class {
			newest = max(newest, id)
		}
	}
	if s := w.after[newest]; s.size >= w.segments.full || s.isSparse(sparseShare) {
		return 0
	}
	return newest
}

// open opens segment id as the tail of its class. If id is 0, it creates a new segment.
func (w *writer) open(class uint8, id uint32) (*tail, error) {
	flags := os.O_WRONLY
	if id == 0 {
		id, flags = w.segments.last.Add(1), flags|os.O_CREATE|os.O_EXCL
	}
	f, err := w.segments.open(id, flags)
	if errors.Is(err, os.ErrNotExist) {
		return nil, unreadable(id, err)
	}
	if err != nil {
		return nil, err
	}
	t := &tail{id, f, bufio.NewWriterSize(io.NewOffsetWriter(f, int64(w.after[id].size)), 128<<10)}
	w.tails[class], w.opened = t, append(w.opened, t)
	return t, nil
}

// compact copies the live records out of segments whose live fraction is below share, up to budget bytes. more
// reports that the budget ran out.
func (w *writer) compact(share float64, budget int) (more bool, err error) {
	b, err := w.table(statemachine.TableMail)
	if err != nil {
		return false, err
	}
	for _, id := range slices.Sorted(maps.Keys(w.before)) {
		s := w.after[id]
		if s.live == 0 || s.size != w.before[id].size || !s.isSparse(share) {
			continue
		}
		if budget <= 0 {
			return true, nil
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
			return false, err
		}
	}
	return false, nil
}

// commit makes the transaction durable as the state at the given position. It returns the emptied segments.
func (w *writer) commit(at position) (dead []uint32, err error) {
	for _, t := range w.opened {
		if err := errors.Join(t.out.Flush(), t.file.Sync()); err != nil {
			return nil, err
		}
	}
	if len(w.after) > len(w.before) {
		if err := safefile.SyncDir(w.segments.dir); err != nil {
			return nil, err
		}
	}
	b, err := w.tx.CreateBucketIfNotExists(bucketSegments)
	if err != nil {
		return nil, err
	}
	for id, s := range w.after {
		switch key := appendU32(nil, id); {
		case s.live == 0:
			dead, err = append(dead, id), b.Delete(key)
		case s != w.before[id]:
			err = b.Put(key, appendChecksum(metaTable, key, s.encode()))
		}
		if err != nil {
			return nil, err
		}
	}
	if err := writeMeta(w.tx, at); err != nil {
		return nil, err
	}
	return dead, w.tx.Commit()
}
