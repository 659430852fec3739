package mailstore

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/fnv"
	"os"
	"testing"

	"go.etcd.io/bbolt"

	"github.com/starling-swarm/starling/cluster/internal/statemachine"
)

// FileName is the file within a store's directory.
const FileName = fileName

// SetSchema makes the file look like one of another program version.
func SetSchema(t *testing.T, path string, version uint16) {
	t.Helper()
	db, err := openFile(path, nil)
	if err != nil {
		t.Fatal(err)
	}
	err = db.Update(func(tx *bbolt.Tx) error {
		return tx.Bucket(bucketMeta).Put(keySchema, appendChecksum(metaTable, keySchema,
			binary.BigEndian.AppendUint16(nil, version)))
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
}

// Edit runs fn as an entry of its own on the tables.
func (s *Store) Edit(fn func(statemachine.Tx)) error {
	s.pending.mu.Lock()
	defer s.pending.mu.Unlock()
	return s.withRows(func(r *rows) {
		e := &edits{rows: r}
		fn(e)
		at := &s.pending.fresh.at
		at.sum += e.sum
		at.index++
		s.index.Store(at.index)
		s.flushIfDue()
	})
}

// Audit checks the file, and that the state machine's rows agree with each other.
func (s *Store) Audit() error {
	if err := s.flush(); err != nil {
		return err
	}
	if err := s.Check(func(int) error { return nil }); err != nil {
		return err
	}
	return s.db.view(func(tx *bbolt.Tx) error {
		r := &rows{tx: tx, pending: new(pending), files: resolver{segments: &s.segments}}
		defer r.files.close()
		if err := statemachine.Audit(r); err != nil {
			return err
		}
		return r.err
	})
}

// Trees says where the trees of a store's file are.
func Trees(t testing.TB, path string) (root uint64, pageSize int) {
	t.Helper()
	db, err := openBolt(path, os.O_RDONLY, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	err = db.view(func(tx *bbolt.Tx) error {
		root = uint64(tx.Cursor().Bucket().Root())
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return root, db.page
}

// ReadPages checks a file's rows without bbolt, and returns a hash of them.
func ReadPages(file []byte, root uint64, pageSize int) (uint64, error) {
	read := func() *pages {
		end := uint64(len(file) / pageSize)
		return &pages{file: bytes.NewReader(file), before: func(int) error { return nil }, size: pageSize,
			end: end, seen: make([]bool, end)}
	}
	if _, err := checkRows(read(), root); err != nil {
		return 0, err
	}
	h := fnv.New64a()
	err := read().buckets(root, func(bucket, key, value []byte) error {
		fmt.Fprintf(h, "%x %x %x\n", bucket, key, value)
		return nil
	})
	return h.Sum64(), err
}

// PutInTree writes a row as schema 3 did, whatever its size.
func (s *Store) PutInTree(key, value []byte) error {
	return s.db.Update(func(tx *bbolt.Tx) error {
		stored := appendChecksum(statemachine.TableMail, key, value)
		if err := writeMeta(tx, position{index: 1, sum: weight(stored)}); err != nil {
			return err
		}
		return tx.Bucket(bucketOf(statemachine.TableMail)).Put(key, stored)
	})
}

// ReadRecords reads a segment until something is wrong, and its beginning as a pointer.
func ReadRecords(b []byte) (n int) {
	if len(b) >= pointerSize {
		_, _ = decodePointer(b[pointerSize:], b[:pointerSize])
	}
	for r := (records{from: bytes.NewReader(b)}); ; {
		key, stored, err := r.next()
		if err != nil {
			return n
		}
		n += recordHeader + len(key) + len(stored)
	}
}

// ReadTrailer decodes the end of an outline, and encodes it again.
func ReadTrailer(b []byte) ([]byte, error) {
	o, err := readTrailer(bytes.NewReader(b), int64(len(b)))
	if err != nil {
		return nil, err
	}
	return o.encode(), nil
}

// DropSpares makes the tree look like one of schema 5.
func (s *Store) DropSpares() error {
	return s.db.Update(func(tx *bbolt.Tx) error { return tx.DeleteBucket(bucketSpares) })
}
