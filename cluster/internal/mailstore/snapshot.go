package mailstore

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"hash"
	"io"
	"maps"
	"os"
	"runtime"
	"slices"

	"go.etcd.io/bbolt"

	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/safefile"
)

// A snapshot stream is magic | version u8 | index u64 | term u64, then rows table u8 | key [u16] | value
// [u24] in order of table and key, then 0 | number of rows u64 | SHA-256 of all that came before.
const (
	snapshotMagic   = "starling/snapshot"
	snapshotVersion = 2 // 1 is read too: see statemachine.UpgradeRow

	maxKey   = 128
	maxValue = envelope.MaxBody + 4096

	// restoreChunk is the bytes of rows that one transaction of a restore writes.
	restoreChunk = 8 << 20
)

// Snapshot is the state at one applied index. It holds a read transaction: release it soon.
type Snapshot struct {
	store       *Store
	index, term uint64

	ready chan struct{} // closed when the flush of that state has ended; the fields below are then set
	tx    *bbolt.Tx
	unpin func()
	err   error
}

// Snapshot captures the current state for Persist, which waits until that state has been flushed. Call it on
// the goroutine of ApplyBatch, and release the result.
func (s *Store) Snapshot() (*Snapshot, error) {
	if err := s.failed.Load(); err != nil {
		return nil, err
	}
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
	snap := &Snapshot{store: s, index: p.fresh.at.index, term: p.fresh.at.term, ready: make(chan struct{}),
		unpin: func() {}}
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
	if s.onDisk.Load() == snap.index {
		hold(nil)
	} else {
		s.beginFlush(hold)
	}
	return snap, nil
}

// Applied returns the entry that the snapshot was taken after.
func (s *Snapshot) Applied() (index, term uint64) { return s.index, s.term }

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
	<-s.ready
	if s.err != nil {
		return s.err
	}
	err := guard("snapshot mailbox store", func() error {
		out := &snapshotWriter{w: bufio.NewWriterSize(w, 64<<10), sum: sha256.New()}
		out.write([]byte(snapshotMagic), []byte{snapshotVersion}, u64(s.index), u64(s.term))
		files := resolver{segments: &s.store.segments}
		defer files.close()
		return out.tables(s.tx, statemachine.TableCount, files.value)
	})
	if errors.Is(err, fault.Corrupt) {
		_ = s.store.fail(err)
	}
	return err
}

type snapshotWriter struct {
	w   *bufio.Writer
	sum hash.Hash
	err error
}

func (o *snapshotWriter) write(parts ...[]byte) {
	for _, p := range parts {
		if o.err == nil {
			o.sum.Write(p)
			_, o.err = o.w.Write(p)
		}
	}
}

// tables writes the rows of the tables before end, and the end of the stream. value checks a stored row and
// returns its value.
func (o *snapshotWriter) tables(tx *bbolt.Tx, end statemachine.Table,
	value func(t statemachine.Table, key, stored []byte) ([]byte, error)) error {
	count := uint64(0)
	for t := statemachine.Table(1); t < end; t++ {
		b := tx.Bucket(bucketOf(t))
		if b == nil {
			return fault.New(fault.Corrupt, "snapshot mailbox store", "table %d is missing", t)
		}
		c := b.Cursor()
		for k, stored := c.First(); k != nil && o.err == nil; k, stored = c.Next() {
			v, err := value(t, k, stored)
			if err != nil {
				return err
			}
			count++
			o.write([]byte{byte(t)}, binary.BigEndian.AppendUint16(nil, uint16(len(k))), k,
				[]byte{byte(len(v) >> 16), byte(len(v) >> 8), byte(len(v))}, v)
		}
	}
	o.write([]byte{0}, u64(count))
	o.write(o.sum.Sum(nil))
	if o.err == nil {
		o.err = o.w.Flush()
	}
	return o.err
}

func u64(v uint64) []byte { return binary.BigEndian.AppendUint64(nil, v) }

// Restore replaces the whole state with the snapshot read from r. The new file is complete and on disk before
// it takes the old one's name: on an error, and after a crash at any point, the store holds one of the two
// states. Errors: Corrupt (a damaged or cut stream), Invalid (of a newer version), Internal.
func (s *Store) Restore(r io.Reader) error {
	next := s.path + ".restore"
	if err := removeIfThere(next); err != nil {
		return fault.Wrap(fault.Internal, "restore mailbox store", err)
	}
	if err := s.writeRestored(next, r); err != nil {
		return errors.Join(err, removeIfThere(next))
	}
	s.leaving.Store(true)
	defer s.leaving.Store(false)
	s.mu.Lock()
	s.pending.await()
	old := s.db
	db, err := s.swap(next)
	if err == nil {
		s.db = db
		err = s.reload()
	}
	s.mu.Unlock()
	if err != nil {
		return s.fail(err)
	}
	s.failed.Store(nil) // the damaged state was replaced
	_ = old.Close()     // its file is already unlinked
	return nil
}

// swap renames the file next to the store's path and opens it.
func (s *Store) swap(next string) (*database, error) {
	if runtime.GOOS == "windows" { // it replaces no open file
		_ = s.db.Close()
	}
	if err := safefile.Rename(next, s.path); err != nil {
		return nil, err
	}
	return openFile(s.path, &s.segments)
}

func (s *Store) writeRestored(path string, r io.Reader) (err error) {
	db, err := openBolt(path, os.O_RDWR, &s.segments)
	if err != nil {
		return err
	}
	var made []uint32 // segments
	defer func() {
		if err = errors.Join(err, db.Close()); err != nil {
			s.segments.remove(made)
		}
	}()
	if err := initialise(db.DB); err != nil {
		return err
	}
	in := &snapshotReader{r: bufio.NewReaderSize(r, 64<<10), sum: sha256.New()}
	index, term, err := in.header()
	if err != nil {
		return err
	}
	at := position{index: index, term: term}
	for done := false; !done; {
		err := db.update(func(w *writer) (err error) {
			if done, err = in.copyTo(w, &at); err == nil {
				_, err = w.commit(at)
			}
			made = slices.Collect(maps.Keys(w.after))
			return err
		})
		if err != nil {
			return classified("restore mailbox store", err)
		}
	}
	return nil
}

// copyTo writes the next chunk of rows and adds them to at.sum. done is set at the end of the stream.
func (i *snapshotReader) copyTo(w *writer, at *position) (done bool, err error) {
	for size := 0; size < restoreChunk; {
		t, k, v, err := i.row()
		if err != nil || t == 0 {
			return true, err
		}
		stored := appendChecksum(t, k, v)
		b, err := w.table(t)
		if err == nil {
			err = w.put(b, t, change{key: k, stored: stored})
		}
		if err != nil {
			return false, err
		}
		at.sum += weight(stored)
		size += len(k) + len(v)
	}
	return false, nil
}

type snapshotReader struct {
	r     *bufio.Reader
	sum   hash.Hash
	table byte
	key   []byte
	count uint64

	version byte
}

func damagedStream(format string, args ...any) error {
	return fault.New(fault.Corrupt, "restore mailbox store", format, args...)
}

func (i *snapshotReader) read(n int) ([]byte, error) {
	b := make([]byte, n)
	if _, err := io.ReadFull(i.r, b); err != nil {
		return nil, &fault.Error{Kind: fault.Corrupt, Op: "restore mailbox store",
			Detail: "the snapshot ends early", Cause: err}
	}
	i.sum.Write(b)
	return b, nil
}

func (i *snapshotReader) header() (index, term uint64, err error) {
	p, err := i.read(len(snapshotMagic) + 1 + 16)
	if err != nil {
		return 0, 0, err
	}
	if string(p[:len(snapshotMagic)]) != snapshotMagic {
		return 0, 0, damagedStream("is not a mailbox snapshot")
	}
	if i.version = p[len(snapshotMagic)]; i.version == 0 || i.version > snapshotVersion {
		return 0, 0, fault.Newer("restore mailbox store", int(i.version), snapshotVersion)
	}
	p = p[len(snapshotMagic)+1:]
	return binary.BigEndian.Uint64(p), binary.BigEndian.Uint64(p[8:]), nil
}

// row returns the next row, or table 0 at the end of the stream after verifying its checksum.
func (i *snapshotReader) row() (t statemachine.Table, key, value []byte, err error) {
	p, err := i.read(1)
	if err != nil {
		return 0, nil, nil, err
	}
	if p[0] == 0 {
		return 0, nil, nil, i.end()
	}
	if p[0] >= statemachine.TableCount || p[0] < i.table {
		return 0, nil, nil, damagedStream("table %d is unknown or out of order", p[0])
	}
	if p[0] > i.table {
		i.table, i.key = p[0], nil
	}
	if p, err = i.read(2); err != nil {
		return 0, nil, nil, err
	}
	n := int(binary.BigEndian.Uint16(p))
	if n == 0 || n > maxKey {
		return 0, nil, nil, damagedStream("key of %d bytes, want 1 to %d", n, maxKey)
	}
	if key, err = i.read(n); err != nil {
		return 0, nil, nil, err
	}
	if bytes.Compare(key, i.key) <= 0 {
		return 0, nil, nil, damagedStream("key %x is out of order", key)
	}
	i.key = key
	if p, err = i.read(3); err != nil {
		return 0, nil, nil, err
	}
	if n = int(p[0])<<16 | int(p[1])<<8 | int(p[2]); n > maxValue {
		return 0, nil, nil, damagedStream("row of %d bytes, want at most %d", n, maxValue)
	}
	if value, err = i.read(n); err != nil {
		return 0, nil, nil, err
	}
	i.count++
	t = statemachine.Table(i.table)
	if i.version == 1 {
		key, value = statemachine.UpgradeRow(t, key, value)
	}
	return t, key, value, nil
}

func (i *snapshotReader) end() error {
	p, err := i.read(8)
	if err != nil {
		return err
	}
	if n := binary.BigEndian.Uint64(p); n != i.count {
		return damagedStream("has %d rows, want %d", i.count, n)
	}
	want := i.sum.Sum(nil)
	got, err := i.read(len(want))
	if err != nil {
		return err
	}
	if !bytes.Equal(got, want) {
		return damagedStream("the snapshot fails its checksum")
	}
	if _, err := i.r.ReadByte(); err != io.EOF {
		return damagedStream("has data after its end")
	}
	return nil
}
