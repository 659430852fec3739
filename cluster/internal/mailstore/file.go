package mailstore

import (
	"cmp"
	"encoding/binary"
	"errors"
	"io/fs"
	"math"
	"os"
	"reflect"
	"runtime"
	"runtime/debug"
	"sync"
	"time"

	"go.etcd.io/bbolt"
	berrors "go.etcd.io/bbolt/errors"

	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/safefile"
)

const (
	fileName = "mailboxes.db"

	// schema is the version of the row format. A store with a higher version is refused. Versions from
	// oldestSchema on are read unchanged; schema 3 has all envelopes in the tree, 5 no spares, 6 only vital ones, and 7
	// nothing for the repair of groups. An older store counts as damaged and is rebuilt from a snapshot and the log.
	schema       = 8
	oldestSchema = 3

	// growBy is the increment of the file size. The file is sparse until its pages are written.
	growBy = 1 << 20

	lockWait = 200 * time.Millisecond
)

// mapSize returns the initial size of the memory mapping on a system. Growing a mapping waits for all readers, including
// snapshots, so it should be rare. Address space is free, except on 32-bit systems, and on Windows, where bbolt gives
// the file the size of its mapping.
func mapSize(goos string) int {
	if goos == "windows" {
		return 2 << 20
	}
	return min(4<<30, math.MaxInt>>5)
}

// The metadata bucket and its keys.
var (
	bucketMeta = []byte("meta")
	keySchema  = []byte("schema")  // u16
	keyApplied = []byte("applied") // see position
)

// metaTable is the number under which rows of bucketMeta are checksummed.
const metaTable = statemachine.Table(0)

// makeFile creates an empty store atomically, by writing it under a temporary name and renaming it.
func makeFile(path string) error {
	next := path + ".new"
	if err := removeIfThere(next); err != nil {
		return err
	}
	db, err := openBolt(next, os.O_RDWR, nil)
	if err != nil {
		return err
	}
	if err := errors.Join(initialise(db.DB), db.Close()); err != nil {
		return err
	}
	return safefile.Rename(next, path)
}

// database is an open file.
type database struct {
	*bbolt.DB
	file *os.File
	page int // page size in bytes

	segments *segments        // the segments that the tree points into
	tails    map[uint8]uint32 // see appender
}

// begin starts a transaction. Errors: Corrupt if the file has lost its two meta pages.
func (d *database) begin(writable bool) (tx *bbolt.Tx, err error) {
	panicked := guard("read mailbox store", func() error {
		tx, err = d.Begin(writable)
		return nil
	})
	if panicked == nil {
		return tx, err
	}
	// bbolt reads the meta pages under locks that it does not release on a panic, and every later call would wait
	// for them forever, Close included. Checking the file first is not enough: the damage can follow the check.
	if writable {
		privateField[sync.Mutex](d.DB, "rwlock").Unlock()
	} else {
		privateField[sync.RWMutex](d.DB, "mmaplock").RUnlock()
		privateField[sync.Mutex](d.DB, "metalock").Unlock()
	}
	return nil, panicked
}

// privateField returns an unexported field of db. TestLostMetaPagesLeaveNoLockHeld fails if bbolt changes its locks.
func privateField[T any](db *bbolt.DB, name string) *T {
	return (*T)(reflect.ValueOf(db).Elem().FieldByName(name).Addr().UnsafePointer())
}

func (d *database) view(fn func(*bbolt.Tx) error) error {
	tx, err := d.begin(false)
	if err != nil {
		return err
	}
	defer func() { _ = tx.Rollback() }() // rolling back a read transaction loses nothing
	return fn(tx)
}

// openFile verifies all rows and pages of a file (see pages) and opens it for writing. It reads no segment.
func openFile(path string, in *segments) (*database, error) {
	if _, err := checkTree(path, unmetered); err != nil {
		return nil, err
	}
	if err := trimFile(path); err != nil {
		return nil, err
	}
	return openBolt(path, os.O_RDWR, in)
}

// openBolt opens the file with os.O_RDWR or os.O_RDONLY. Only the latter is safe for an unverified file,
// because bbolt then reads only the first two pages.
func openBolt(path string, access int, in *segments) (*database, error) {
	d := &database{segments: in, tails: make(map[uint8]uint32)}
	err := guard("open mailbox store", func() (err error) {
		d.DB, err = bbolt.Open(path, 0o600, &bbolt.Options{
			Timeout: lockWait, ReadOnly: access == os.O_RDONLY,
			FreelistType: bbolt.FreelistMapType, NoFreelistSync: true, InitialMmapSize: mapSize(runtime.GOOS),
			OpenFile: func(name string, flag int, perm os.FileMode) (_ *os.File, err error) {
				d.file, err = os.OpenFile(name, flag, perm)
				return d.file, err
			},
		})
		return err
	})
	switch {
	case err == nil:
		d.AllocSize, d.page = growBy, d.Info().PageSize
		return d, nil
	case errors.Is(err, berrors.ErrTimeout):
		return nil, fault.New(fault.Unavailable, "open mailbox store", "%s is in use by another process",
			path)
	case errors.Is(err, fault.Corrupt) && d.file != nil:
		_ = d.file.Close() // a panic left it open, and locked
	case errors.Is(err, berrors.ErrInvalid), errors.Is(err, berrors.ErrChecksum), errors.Is(err,
		berrors.ErrVersionMismatch):
		return nil, fault.Wrap(fault.Corrupt, "open mailbox store", err)
	}
	return nil, classified("open mailbox store", err)
}

// initialise creates the buckets of a new file in one transaction.
func initialise(db *bbolt.DB) error {
	return classified("create mailbox store", db.Update(func(tx *bbolt.Tx) error {
		for t := statemachine.Table(1); t < statemachine.TableCount; t++ {
			if _, err := tx.CreateBucket(bucketOf(t)); err != nil {
				return err
			}
		}
		if _, err := tx.CreateBucket(bucketMeta); err != nil {
			return err
		}
		return writeMeta(tx, position{})
	}))
}

// checkSchema refuses a file of another version.
func checkSchema(tx *bbolt.Tx) error {
	p, err := metaRow(tx, keySchema, 2)
	if err != nil {
		return err
	}
	switch found := binary.BigEndian.Uint16(p); {
	case found > schema:
		return fault.Newer("open mailbox store", int(found), schema)
	case found < oldestSchema:
		return fault.New(fault.Corrupt, "open mailbox store", "schema %d, want %d", found, schema)
	}
	return nil
}

// reload loads the cached state from the file. No write may be in progress.
func (s *Store) reload() error {
	return guard("open mailbox store", func() error {
		return s.db.view(func(tx *bbolt.Tx) error {
			if err := checkSchema(tx); err != nil {
				return err
			}
			at, err := readApplied(tx)
			if err != nil {
				return err
			}
			s.pending.start(at)
			s.onDisk.Store(at.index)
			r := &rows{tx: tx, pending: &s.pending}
			v := statemachine.NewView(r)
			s.note(v.Clock(), v.Config(), at.index, at.term)
			table, err := readSegments(tx)
			if err = cmp.Or(r.err, err); err != nil {
				return err
			}
			s.segments.setTree(table)
			return nil
		})
	})
}

// position identifies the last applied entry and holds the sum of all rows after it.
type position struct{ index, term, sum uint64 }

const positionSize = 3 * 8

func decodePosition(b []byte) position {
	return position{binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[8:]),
		binary.BigEndian.Uint64(b[16:])}
}

func readApplied(tx *bbolt.Tx) (position, error) {
	p, err := metaRow(tx, keyApplied, positionSize)
	if err != nil {
		return position{}, err
	}
	return decodePosition(p), nil
}

// metaRow returns a row of bucketMeta, which must have the given size.
func metaRow(tx *bbolt.Tx, key []byte, size int) ([]byte, error) {
	b := tx.Bucket(bucketMeta)
	if b == nil {
		return nil, fault.New(fault.Corrupt, "open mailbox store", "the bucket %s is missing", bucketMeta)
	}
	p, err := verifyChecksum(metaTable, key, b.Get(key))
	if err != nil || len(p) != size {
		return nil, fault.New(fault.Corrupt, "open mailbox store", "the row %s is damaged or missing", key)
	}
	return p, nil
}

func writeMeta(tx *bbolt.Tx, p position) error {
	b := tx.Bucket(bucketMeta)
	version := binary.BigEndian.AppendUint16(nil, schema)
	if err := b.Put(keySchema, appendChecksum(metaTable, keySchema, version)); err != nil {
		return err
	}
	value := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(u64(p.index), p.term), p.sum)
	return b.Put(keyApplied, appendChecksum(metaTable, keyApplied, value))
}

// guard calls fn and converts a panic, which is how bbolt reacts to a damaged page, into Corrupt.
func guard(op string, fn func() error) (err error) {
	old := debug.SetPanicOnFault(true) // a damaged page may point outside of the mapping
	defer debug.SetPanicOnFault(old)
	defer func() {
		if p := recover(); p != nil {
			err = fault.New(fault.Corrupt, op, "%v\n%s", p, debug.Stack())
		}
	}()
	return fn()
}

// classified wraps an error that has no kind as Internal. It returns nil for nil.
func classified(op string, err error) error {
	var f *fault.Error
	if err == nil || errors.As(err, &f) {
		return err
	}
	return fault.Wrap(fault.Internal, op, err)
}

func removeIfThere(path string) error {
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func fileSize(path string) uint64 {
	st, err := os.Stat(path)
	if err != nil {
		return 0
	}
	return uint64(st.Size())
}
