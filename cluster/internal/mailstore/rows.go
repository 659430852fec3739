package mailstore

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"time"

	"go.etcd.io/bbolt"

	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/fault"
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// bucketOf names a table's bucket: one byte, its number.
func bucketOf(t statemachine.Table) []byte { return []byte{byte(t)} }

// checksum covers a row's table, key and value, so that a damaged key is detected too.
func checksum(t statemachine.Table, key, value []byte) uint32 {
	return crc32.Update(crc32.Update(tableSums[t], castagnoli, key), castagnoli, value)
}

// tableSums holds the checksum of every table number, including those that only a damaged file has.
var tableSums = func() (sums [256]uint32) {
	for t := range sums {
		sums[t] = crc32.Checksum([]byte{byte(t)}, castagnoli)
	}
	return sums
}()

const crc32Size = 4

// appendChecksum appends a row's checksum to its value.
func appendChecksum(t statemachine.Table, key, value []byte) []byte {
	return binary.BigEndian.AppendUint32(value, checksum(t, key, value))
}

// verifyChecksum checks and removes the checksum.
func verifyChecksum(t statemachine.Table, key, stored []byte) ([]byte, error) {
	n := len(stored) - 4
	if n < 0 || binary.BigEndian.Uint32(stored[n:]) != checksum(t, key, stored[:n]) {
		return nil, fault.New(fault.Corrupt, "read mailbox store", "row %x of table %d fails its checksum",
			key, t)
	}
	return stored[:n:n], nil
}

// weight returns a stored row's contribution to the sum of all rows: its checksum, mixed with the splitmix64
// finalizer so that changes to several rows do not cancel out.
func weight(stored []byte) uint64 {
	if len(stored) < 4 {
		return 0
	}
	x := uint64(binary.BigEndian.Uint32(stored[len(stored)-4:])) + 0x9e3779b97f4a7c15
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// rows implements statemachine.Reader over the file, overlaid by the memtables. The first error is sticky.
type rows struct {
	tx      *bbolt.Tx
	pending *pending
	files   resolver
	cursors [statemachine.TableCount]*bbolt.Cursor
	seen    [statemachine.TableCount]row // the last row looked up; most writes follow a lookup
	from    []byte                       // reusable buffer for the search key of next
	err     error

	store *Store        // is told of damaged records; may be nil
	wait  time.Duration // for each peer, if a damaged record is indispensable; 0: the read fails instead
	lacks *record       // the first damaged record that was needed

	fetched map[string][]byte // by key; see fetchedSpare
}

var _ statemachine.Reader = (*rows)(nil)

// withRows runs fn on the newest state and returns the first read error. The caller holds pending.mu.
func (s *Store) withRows(fn func(*rows)) error {
	return s.db.view(func(tx *bbolt.Tx) error {
		r := &rows{tx: tx, pending: &s.pending, files: resolver{segments: &s.segments}, store: s}
		defer r.files.close()
		fn(r)
		return r.err
	})
}

func (r *rows) Fail(err error) {
	if r.err == nil {
		r.err = err
	}
}

func (r *rows) Get(t statemachine.Table, key []byte) []byte { return r.value(t, r.find(t, key)) }

// row is the newest version of the row under a key.
type row struct {
	key    []byte
	stored []byte // with its checksum; nil: absent
	inFile bool   // then stored may be a pointer
}

func (r *rows) find(t statemachine.Table, key []byte) row {
	if seen := &r.seen[t]; seen.key == nil || !bytes.Equal(seen.key, key) {
		r.saw(t, r.lookUp(t, key))
	}
	return r.seen[t]
}

func (r *rows) saw(t statemachine.Table, found row) {
	found.key = append(r.seen[t].key[:0], found.key...)
	r.seen[t] = found
}

func (r *rows) lookUp(t statemachine.Table, key []byte) row {
	for _, m := range [...]*memtable{r.pending.fresh, r.pending.leaving} {
		if c, ok := m.get(t, key); ok && !c.void() {
			return row{key: key, stored: c.stored}
		}
	}
	if found := r.seek(t, key); bytes.Equal(found.key, key) {
		return found
	}
	return row{key: key}
}

// seek returns the file's first row whose key is not below from.
func (r *rows) seek(t statemachine.Table, from []byte) row {
	if r.cursors[t] == nil {
		b := r.tx.Bucket(bucketOf(t))
		if b == nil {
			r.Fail(fault.New(fault.Corrupt, "read mailbox store", "table %d is missing", t))
			return row{}
		}
		r.cursors[t] = b.Cursor()
	}
	key, stored := r.cursors[t].Seek(from)
	return row{key, stored, true}
}

func (r *rows) value(t statemachine.Table, of row) (value []byte) {
	var err error
	switch {
	case of.stored == nil:
	case of.inFile && isPointer(t, of.stored):
		value, err = r.follow(of, r.wait)
	default:
		value, err = verifyChecksum(t, of.key, of.stored)
	}
	if err != nil {
		r.Fail(err)
	}
	return value
}

func (r *rows) Next(t statemachine.Table, from []byte) (key, value []byte) {
	return r.NextIn(t, nil, from)
}

func (r *rows) NextIn(t statemachine.Table, prefix, from []byte) (key, value []byte) {
	return r.withValue(t, r.NextKey(t, prefix, from))
}

// withValue returns a key, which may be nil, and its value. Both are nil if the row cannot be read.
func (r *rows) withValue(t statemachine.Table, key []byte) (_, value []byte) {
	if key != nil {
		value = r.Get(t, key)
	}
	if value == nil {
		return nil, nil
	}
	return key, value
}

func (r *rows) NextKey(t statemachine.Table, prefix, from []byte) []byte {
	key, _ := r.next(t, prefix, from)
	return key
}

// next is like NextKey and also reports whether it skipped deleted rows.
func (r *rows) next(t statemachine.Table, prefix, from []byte) (key []byte, passed bool) {
	for from = r.pending.gone[t].skip(from); ; passed = true {
		c := r.first(t, from)
		if c.key == nil || !bytes.HasPrefix(c.key, prefix) {
			return nil, passed
		}
		if c.stored != nil {
			r.saw(t, c)
			return c.key, passed
		}
		r.from = append(append(r.from[:0], c.key...), 0)
		from = r.from
	}
}

// first returns the newest version of the first row whose key is not below from, even if it is deleted.
func (r *rows) first(t statemachine.Table, from []byte) row {
	first := r.seek(t, from)
	for _, m := range [...]*memtable{r.pending.leaving, r.pending.fresh} {
		if c, ok := m.next(t, from); ok && (first.key == nil || bytes.Compare(c.key, first.key) <= 0) {
			first = row{key: c.key, stored: c.stored}
		}
	}
	return first
}

// edits adds writes to rows. The changes go into the fresh memtable.
type edits struct {
	*rows
	sum uint64 // what was added to the sum of all rows
}

var _ statemachine.Tx = (*edits)(nil)

func (e *edits) Next(t statemachine.Table, from []byte) (key, value []byte) {
	return e.withValue(t, e.NextKey(t, nil, from))
}

func (e *edits) NextKey(t statemachine.Table, prefix, from []byte) []byte {
	key, passed := e.rows.next(t, prefix, from)
	if passed && (key != nil || len(prefix) == 0) {
		e.pending.gone[t].add(from, key)
	}
	return key
}

func (e *edits) Save(t statemachine.Table, key []byte) (restore func()) {
	old := e.find(t, key)
	switch {
	case old.stored == nil:
		return func() { e.Delete(t, key) }
	case old.inFile:
		return func() { e.revert(t, key, old.stored) }
	}
	value := e.value(t, old)
	return func() { e.Put(t, key, value) }
}

// revert withdraws the change of a row that the file has as stored. It reads no segment.
func (e *edits) revert(t statemachine.Table, key, stored []byte) {
	now := e.find(t, key)
	if now.inFile {
		return
	}
	if at, ok := pointerIn(t, key, stored); ok {
		e.pending.fresh.freed -= int(at.length)
	}
	e.sum += weight(stored) - weight(now.stored)
	e.pending.fresh.withdraw(t, key)
	e.pending.gone[t].cut(key)
	e.saw(t, row{key: key, stored: stored, inFile: true})
}

func (e *edits) Put(t statemachine.Table, key, value []byte) {
	if value == nil {
		value = []byte{}
	}
	e.change(t, key, value)
	e.pending.gone[t].cut(key)
}

func (e *edits) Insert(t statemachine.Table, key, value []byte) {
	e.saw(t, row{key: key}) // skips the lookup
	e.Put(t, key, value)
}

func (e *edits) Delete(t statemachine.Table, key []byte) { e.change(t, key, nil) }

func (e *edits) change(t statemachine.Table, key, value []byte) {
	old := e.find(t, key)
	if old.inFile && isPointer(t, old.stored) {
		p, _ := decodePointer(key, old.stored) // the flush reports a damaged one
		e.pending.fresh.freed += int(p.length)
	}
	stored := e.pending.fresh.put(t, key, value, old.stored != nil)
	e.sum += weight(stored) - weight(old.stored)
	if t == statemachine.TableMail && stored != nil {
		e.pending.fresh.urgency = max(e.pending.fresh.urgency, urgencyOf(key, stored))
	}
	e.saw(t, row{key: key, stored: stored})
}
