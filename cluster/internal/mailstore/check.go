package mailstore

import (
	"bytes"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"go.etcd.io/bbolt"
	berrors "go.etcd.io/bbolt/errors"

	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/fault"
)

// A reader of the tree prevents the mapping from growing. A Check that has blocked a flush for giveWay restarts, up
// to checkTries times.
const (
	giveWay    = 500 * time.Millisecond
	checkTries = 10
)

var errGaveWay = fault.New(fault.Unavailable, "check mailbox store", "it is too busy: try again later")

// Check verifies the tree and all its segments while the store is in use. It calls read with the size of each read;
// read may block to limit the rate, and its error ends the check. Errors: Corrupt (the store has then failed),
// Unavailable (closed, being restored, or too busy), and those of read.
func (s *Store) Check(read func(bytes int) error) (err error) {
	for range checkTries {
		if err = s.check(read); !errors.Is(err, errGaveWay) {
			break
		}
	}
	switch {
	case errors.Is(err, berrors.ErrDatabaseNotOpen):
		return errLeaving()
	case errors.Is(err, fault.Corrupt):
		_ = s.fail(err)
	}
	return err
}

func (s *Store) check(read func(bytes int) error) error {
	if err := s.failed.Load(); err != nil {
		return err
	}
	s.mu.RLock()
	db := s.db
	s.mu.RUnlock()
	whileOpen := func(n int) error {
		if s.leaving.Load() {
			return errLeaving()
		}
		return read(n)
	}
	table, err := db.check(func(n int) error {
		if since := s.flushing.Load(); since != nil && time.Since(*since) > giveWay {
			return errGaveWay
		}
		return whileOpen(n)
	})
	if err != nil {
		return err
	}
	// A large store takes hours, so segments are not pinned, and those that leave the tree meanwhile do not count.
	for id, segment := range table {
		err := s.segments.verify(id, segment.size, whileOpen)
		if errors.Is(err, fault.Corrupt) && !s.segments.inTree(id) {
			continue
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func errLeaving() error {
	return fault.New(fault.Unavailable, "check mailbox store", "it is closed, or being restored")
}

// readAtOpen limits the bytes of segments that Open verifies.
const readAtOpen = 20 << 20

// checkAtOpen verifies the size of each segment of the tree, and the records of the newest ones or of all.
func (s *segments) checkAtOpen(all bool) error {
	table, left := s.treeTable(), int64(readAtOpen)
	for _, id := range slices.Backward(slices.Sorted(maps.Keys(table))) {
		size := table[id].size
		left -= int64(size)
		if all || left >= 0 {
			if err := s.verify(id, size, unmetered); err != nil {
				return err
			}
			continue
		}
		st, err := os.Stat(s.path(id))
		if err == nil && st.Size() < int64(size) {
			err = fault.New(fault.Corrupt, "", "has %d bytes, want %d", st.Size(), size)
		}
		if err != nil {
			return unreadable(id, err)
		}
	}
	return nil
}

// CheckFile verifies the closed store in dir and its outlines, without changing them. Errors: Corrupt, Unavailable
// (in use), and those of read.
func CheckFile(dir string, read func(bytes int) error) error {
	table, err := checkTree(filepath.Join(dir, fileName), read)
	if err != nil {
		return err
	}
	names, err := outlineNames(dir)
	if err != nil {
		return err
	}
	return checkOutlines(dir, names, table, read)
}

// checkOutlines verifies outlines of the closed store in dir, their segments, and the segments in table.
func checkOutlines(dir string, names []string, table segmentTable, read func(bytes int) error) error {
	for _, name := range names {
		listed, err := checkOutline(dir, name, read)
		if err != nil {
			return err
		}
		for id, s := range listed {
			if s.size > table[id].size {
				table[id] = s
			}
		}
	}
	files := &segments{dir: filepath.Join(dir, segmentsDir)}
	for id, s := range table {
		if err := files.verify(id, s.size, read); err != nil {
			return err
		}
	}
	return nil
}

// checkTree verifies a file that no process has open for writing, and returns its segments. Errors: Corrupt,
// Unavailable (in use), and those of read.
func checkTree(path string, read func(bytes int) error) (segmentTable, error) {
	if size := fileSize(path); size < uint64(2*os.Getpagesize()) {
		return nil, fault.New(fault.Corrupt, "open mailbox store", "%s has %d bytes", path, size)
	}
	if err := checkFormat(path); err != nil { // a later layout would fail the checks below
		return nil, err
	}
	d, err := openBolt(path, os.O_RDONLY, nil)
	if err != nil {
		return nil, err
	}
	table, err := d.check(read)
	return table, errors.Join(err, d.Close())
}

// check reads all pages of the newest committed state, verifies each row's checksum, and compares the sum of all
// rows with the stored sum. It returns the segments that the rows point to.
func (d *database) check(read func(bytes int) error) (table segmentTable, err error) {
	err = guard("check mailbox store", func() error {
		return d.view(func(tx *bbolt.Tx) (err error) {
			end := uint64(tx.Size()) / uint64(d.page)
			if st, err := d.file.Stat(); err != nil || st.Size() < tx.Size() {
				return fault.New(fault.Corrupt, "read mailbox store", "%s ends before byte %d (%v)",
					d.file.Name(), tx.Size(), err)
			}
			p := &pages{file: d.file, before: read, size: d.page, end: end, seen: make([]bool, end)}
			table, err = checkRows(p, uint64(tx.Cursor().Bucket().Root()))
			return err
		})
	})
	return table, err
}

// checkRows checks the tree, and returns the segments that it points to.
func checkRows(p *pages, root uint64) (segmentTable, error) {
	var sum uint64
	var applied position
	table, pointed := make(segmentTable), make(map[uint32]uint32)
	err := p.buckets(root, func(bucket, key, stored []byte) error {
		t := metaTable
		if len(bucket) == 1 {
			t = statemachine.Table(bucket[0])
			sum += weight(stored)
		}
		switch {
		case bytes.Equal(bucket, bucketSegments):
			return table.add(key, stored)
		case isPointer(t, stored):
			to, err := decodePointer(key, stored)
			pointed[to.segment] += to.length
			return err
		}
		value, err := verifyChecksum(t, key, stored)
		if t == metaTable && bytes.Equal(key, keyApplied) && len(value) == positionSize {
			applied = decodePosition(value)
		}
		return err
	})
	switch {
	case err != nil:
	case sum != applied.sum:
		err = fault.New(fault.Corrupt, "read mailbox store", "rows are missing or outdated: their "+
			"checksum is %x, want %x", sum, applied.sum)
	case !maps.EqualFunc(table, pointed, func(s segment, bytes uint32) bool { return s.live == bytes }):
		err = fault.New(fault.Corrupt, "read mailbox store", "rows point to other segments than it lists")
	}
	return table, err
}
