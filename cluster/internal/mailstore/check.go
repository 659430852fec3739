package mailstore

import (
	"bytes"
	"errors"
	"fmt"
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

// Check verifies the tree and all segments while the store is in use, and heals damaged records. It calls read with the
// size of each read; read may block to limit the rate, and its error ends the check.
//
// Errors: Corrupt (there was damage; the store has failed if it cannot heal it), Unavailable (closed, being restored,
// or too busy), and those of read.
func (s *Store) Check(read func(bytes int) error) error { return s.check(read, s.healChecked) }

// Survey is Check that does not wait for peers. Afterwards, Healing covers all that the store lacks.
func (s *Store) Survey(read func(bytes int) error) error {
	return s.check(read, func(failing []uint32) error {
		for batch := range slices.Chunk(failing, surveyed) {
			damaged, err := damagedIn(s.database(), &s.segments, batch)
			if err != nil {
				return err
			}
			s.suspect(segmentsOf(damaged)...)
		}
		return nil
	})
}

// check reads the whole store, and passes the segments that fail to handle.
func (s *Store) check(read func(bytes int) error, handle func(failing []uint32) error) (err error) {
	whileOpen := func(n int) error {
		if s.leaving.Load() {
			return errLeaving()
		}
		return read(n)
	}
	for range checkTries {
		if err = s.checkTree(whileOpen); !errors.Is(err, errGaveWay) {
			break
		}
	}
	if err == nil {
		err = s.checkSegments(whileOpen, handle)
	}
	if errors.Is(err, berrors.ErrDatabaseNotOpen) {
		return errLeaving()
	}
	return err
}

func (s *Store) checkTree(read func(bytes int) error) error {
	if err := s.failed.Load(); err != nil {
		return err
	}
	_, err := s.database().check(func(n int) error {
		if since := s.flushing.Load(); since != nil && time.Since(*since) > giveWay {
			return errGaveWay
		}
		return read(n)
	})
	if errors.Is(err, fault.Corrupt) {
		_ = s.fail(err)
	}
	return err
}

// checkSegments pins no segment while it waits for read, because a large store takes hours. One that is deleted
// meanwhile has no records to heal.
func (s *Store) checkSegments(read func(bytes int) error, handle func(failing []uint32) error) error {
	var failing []uint32
	for id, segment := range s.segments.listed() {
		switch err := s.segments.verify(id, segment.size, read); {
		case errors.Is(err, fault.Corrupt):
			failing = append(failing, id)
		case err != nil:
			return err
		default:
			unpin := s.segments.pin()
			s.segments.renewParity(id, segment.size)
			unpin()
		}
	}
	slices.Sort(failing)
	return handle(failing)
}

// healChecked heals the segments that have failed a check, and reports their damage.
func (s *Store) healChecked(failing []uint32) error {
	found, err := s.healOrFail(failing)
	if errors.Is(err, errPostponed) {
		return fmt.Errorf("%w; %w", s.segments.describe(found), err)
	}
	if err == nil {
		err = s.protect(s.database())
	}
	if err == nil && len(found) > 0 {
		return fault.New(fault.Corrupt, "read "+s.segments.dir, "damaged, and no data is lost: %s", nameSegments(found))
	}
	return err
}

func errLeaving() error {
	return fault.New(fault.Unavailable, "check mailbox store", "it is closed, or being restored")
}

// readAtOpen limits the bytes of segments that Open verifies.
const readAtOpen = 20 << 20

// checkAtOpen verifies the size of each segment of the tree, and the records of the newest ones. A store with peers
// heals the damage while it is in use.
func (s *Store) checkAtOpen() error {
	table, newest, left := s.segments.treeTable(), make(segmentTable), int64(readAtOpen)
	for _, id := range slices.Backward(slices.Sorted(maps.Keys(table))) {
		if left -= int64(table[id].size); left >= 0 {
			newest[id] = table[id]
		}
	}
	failing, err := s.segments.failing(newest, unmetered)
	if err != nil {
		return err
	}
	incomplete := s.segments.incomplete(table)
	switch {
	case len(s.peers()) > 0:
		s.suspect(slices.Concat(failing, incomplete)...)
		return nil
	case len(incomplete) > 0:
		return s.segments.describe(incomplete)
	}
	_, damaged, err := s.healSegments(failing)
	if damaged = inTree(damaged); len(damaged) > 0 {
		return s.segments.describe(segmentsOf(damaged))
	}
	return err
}

// failing returns the segments of a table that are damaged anywhere, in order. Errors: Internal, and those of read.
func (s *segments) failing(table segmentTable, read func(bytes int) error) (ids []uint32, _ error) {
	for _, id := range slices.Sorted(maps.Keys(table)) {
		if err := s.verify(id, table[id].size, read); errors.Is(err, fault.Corrupt) {
			ids = append(ids, id)
		} else if err != nil {
			return nil, err
		}
	}
	return ids, nil
}

// CheckFile verifies the closed store in dir and its outlines, without changing them. Errors: Corrupt, Unavailable
// (in use), and those of read.
func CheckFile(dir string, read func(bytes int) error) error {
	path := filepath.Join(dir, fileName)
	table, err := checkTree(path, read)
	if err != nil {
		return err
	}
	names, err := outlineNames(dir)
	if err != nil {
		return err
	}
	for _, name := range names {
		listed, err := checkOutline(dir, name, read)
		if err != nil {
			return err
		}
		table.cover(listed)
	}
	files := &segments{dir: filepath.Join(dir, segmentsDir), tree: table}
	failing, err := files.failing(table, read)
	if err != nil || len(failing) == 0 {
		return err
	}
	db, err := openBolt(path, os.O_RDONLY, nil)
	if err != nil {
		return err
	}
	defer db.Close()
	var found []uint32
	for batch := range slices.Chunk(failing, surveyed) {
		damaged, err := damagedIn(db, files, batch)
		if err != nil {
			return err
		}
		for _, id := range batch {
			if slices.Contains(segmentsOf(damaged), id) || *files.syndrome(id) != (syndrome{}) {
				found = append(found, id)
			}
		}
	}
	if len(found) > 0 {
		return files.describe(found)
	}
	return nil
}

// checkTree verifies a file that no process has open for writing, and returns its segments. Errors: Corrupt,
// Unavailable (in use), and those of read.
func checkTree(path string, read func(bytes int) error) (segmentTable, error) {
	if !exists(path) {
		return nil, fault.New(fault.Corrupt, "open mailbox store", "%s is missing", path)
	}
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
		case bytes.Equal(bucket, bucketSpares):
			_, err := verifyChecksum(statemachine.TableMail, key, stored)
			return err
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
