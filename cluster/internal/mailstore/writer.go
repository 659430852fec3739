package mailstore

import (
	"maps"

	"go.etcd.io/bbolt"

	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/fault"
)

// writer is one transaction on the tree and its segments. Records are synced before the tree points to them,
// and a segment is deleted only after a tree without it is synced, so a crash leaves the old or the new state.
type writer struct {
	*appender
	tx     *bbolt.Tx
	before segmentTable // as the tree has them
}

// update runs fn with a writer, which fn commits.
func (d *database) update(fn func(*writer) error) error {
	tx, err := d.begin(true)
	if err != nil {
		return err
	}
	defer func() { _ = tx.Rollback() }() // releases bbolt's lock if a damaged page makes Commit panic
	before, err := readSegments(tx)
	if err != nil {
		return err
	}
	w := &writer{appender: newAppender(d.segments, maps.Clone(before), d.tails), tx: tx, before: before}
	defer w.close()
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
	if staysInline(t, c.stored) {
		return b.Put(c.key, c.stored)
	}
	p, err := w.append(c.key, c.stored)
	if err != nil {
		return err
	}
	if err := w.setSpare(c.key, spareFor(c.key, c.stored, w.after[p.segment].class)); err != nil {
		return err
	}
	return b.Put(c.key, p.encode(c.key, c.stored))
}

// release subtracts a record that is no longer referenced from its segment's live bytes, and deletes its spare.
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
	return w.setSpare(key, nil)
}

// commit makes the transaction durable as the state at the given position. Emptied segments leave w.after.
func (w *writer) commit(at position) error {
	if err := w.sync(); err != nil {
		return err
	}
	b, err := w.tx.CreateBucketIfNotExists(bucketSegments)
	if err != nil {
		return err
	}
	for id, s := range w.after {
		switch key := appendU32(nil, id); {
		case s.live == 0:
			delete(w.after, id)
			err = b.Delete(key)
		case s != w.before[id]:
			err = b.Put(key, appendChecksum(metaTable, key, s.encode()))
		}
		if err != nil {
			return err
		}
	}
	if err := writeMeta(w.tx, at); err != nil {
		return err
	}
	return w.tx.Commit()
}
