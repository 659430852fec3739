package mailstore_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/starling-swarm/starling/cluster/internal/mailstore"
	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func must(t rapid.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func segmentsOf(t rapid.TB, dir string) []string {
	paths, err := filepath.Glob(filepath.Join(dir, "segments", "*"))
	must(t, err)
	return paths
}

// files is what a store has on disk, by the paths below its directory.
type files map[string][]byte

func filesOf(t rapid.TB, dir string) files {
	all := make(files)
	for _, path := range append(segmentsOf(t, dir), filepath.Join(dir, mailstore.FileName)) {
		b, err := os.ReadFile(path)
		must(t, err)
		all[path[len(dir)+1:]] = b
	}
	return all
}

// writeTo makes them all that there is in dir.
func (f files) writeTo(t rapid.TB, dir string) {
	must(t, errors.Join(os.RemoveAll(dir), os.MkdirAll(filepath.Join(dir, "segments"), 0o700)))
	for name, b := range f {
		must(t, os.WriteFile(filepath.Join(dir, name), b, 0o600))
	}
}

func (f files) inSegments() (bytes int) {
	for _, b := range f {
		bytes += len(b)
	}
	return bytes - len(f[mailstore.FileName])
}

// flipIn damages a body wherever it lies.
func flipIn(t *testing.T, dir string, body []byte) {
	for name, b := range filesOf(t, dir) {
		if at := bytes.Index(b, body); at >= 0 {
			flip(t, filepath.Join(dir, name), int64(at+len(body)/2), body[0]^4)
		}
	}
}

const rowSize = 1000

// rowOf returns the row of an envelope with a life; 0: a permanent one.
func rowOf(n byte, life time.Duration) []byte {
	row := bytes.Repeat([]byte{n}, rowSize)
	binary.BigEndian.PutUint64(row[32:], 0)
	binary.BigEndian.PutUint64(row[40:], uint64(life.Milliseconds()))
	return row
}

// change puts rows, deletes those that are nil, and flushes.
func change(t rapid.TB, s *mailstore.Store, rows map[byte][]byte) {
	t.Helper()
	must(t, s.Edit(func(tx statemachine.Tx) {
		for key, row := range rows {
			if row == nil {
				tx.Delete(statemachine.TableMail, []byte{key})
			} else {
				tx.Put(statemachine.TableMail, []byte{key}, slices.Clip(row))
			}
		}
	}))
	must(t, s.Flush())
}

func wantRows(t rapid.TB, s *mailstore.Store, rows map[byte][]byte) {
	t.Helper()
	must(t, s.Edit(func(tx statemachine.Tx) {
		for key := range byte(200) {
			if got := tx.Get(statemachine.TableMail, []byte{key}); !bytes.Equal(got, rows[key]) {
				t.Errorf("row %d: got %.8x, want %.8x", key, got, rows[key])
			}
		}
	}))
	must(t, s.Check(func(int) error { return nil }))
}

func openSmall(t rapid.TB, dir string) *mailstore.Store {
	t.Helper()
	s, err := mailstore.Open(dir, mailstore.Options{SegmentBytes: 10 * rowSize})
	must(t, err)
	return s
}

func TestDeletedMailFreesItsSpace(t *testing.T) {
	for name, life := range map[string]time.Duration{"of another class": time.Minute, "among what stays": 0} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			s := openSmall(t, dir)
			defer s.Close()
			rows, gone := make(map[byte][]byte), make(map[byte][]byte)
			for n := range byte(100) {
				rows[n] = rowOf(n, 0)
				if n%5 > 0 {
					rows[n], gone[n] = rowOf(n, life), nil
				}
			}
			change(t, s, rows)
			before := segmentsOf(t, dir)
			change(t, s, gone)
			maps.Copy(rows, gone)
			wantRows(t, s, rows)
			if got := filesOf(t, dir).inSegments(); got > 21*rowSize {
				t.Errorf("segments have %d bytes, want those of 20 rows", got)
			}
			if copied := !slices.Contains(before, slices.Max(segmentsOf(t, dir))); copied != (life == 0) {
				t.Errorf("rows were copied: got %t, want %t", copied, life == 0)
			}
		})
	}
}

// Idle accounts replace a few rows between any two flushes, so their segment always grows and is never full.
func TestReplacedRowsDoNotAccumulate(t *testing.T) {
	dir := t.TempDir()
	s, err := mailstore.Open(dir, mailstore.Options{})
	must(t, err)
	defer s.Close()
	rows := map[byte][]byte{0: rowOf(0, 0), 1: rowOf(1, 0), 2: rowOf(2, 0)}
	change(t, s, rows)
	for n := range byte(60) {
		rows[2] = rowOf(n, 0)
		change(t, s, map[byte][]byte{2: rows[2]})
		// Three live rows are 30% of ten, and a flush adds one.
		if got := filesOf(t, dir).inSegments(); got > 12*rowSize {
			t.Fatalf("after %d flushes: segments have %d bytes, want at most %d", n+1, got, 12*rowSize)
		}
	}
	wantRows(t, s, rows)
}

func TestSnapshotKeepsTheSegmentsThatItReads(t *testing.T) {
	dir := t.TempDir()
	s := openSmall(t, dir)
	defer s.Close()
	change(t, s, map[byte][]byte{1: rowOf(1, 0)})
	held, err := s.Snapshot()
	must(t, err)
	change(t, s, map[byte][]byte{1: nil})
	err = held.Persist(io.Discard)
	held.Release()
	if left := segmentsOf(t, dir); err != nil || len(left) > 0 {
		t.Errorf("got %v and afterwards segments %q, want a snapshot and none", err, left)
	}
}

func TestFailedRestoreLeavesNoSegments(t *testing.T) {
	_, _, _, state := filled(t)
	dir := t.TempDir()
	err := open(t, dir).Restore(bytes.NewReader(state[:len(state)-1]))
	if left := segmentsOf(t, dir); !errors.Is(err, fault.Corrupt) || len(left) > 0 {
		t.Errorf("got %v and segments %q, want corrupt and none", err, left)
	}
}

// The power fails in a flush: before the tree is written, with any part of what was appended on the disk; or
// after that, with segments that are not deleted yet.
func TestPowerCutInAFlushLeavesOneOfTwoStates(t *testing.T) {
	testenv.Extended(t)
	dir := t.TempDir()
	rapid.Check(t, func(t *rapid.T) {
		files{}.writeTo(t, dir)
		s, rows := openSmall(t, dir), make(map[byte][]byte)
		defer func() { _ = s.Crash() }()
		for round := range rapid.ByteRange(1, 5).Draw(t, "flushes") {
			next := rapid.MapOfN(rapid.ByteRange(0, 20), rapid.SampledFrom([][]byte{nil, rowOf(round, 0),
				rowOf(round, time.Hour), make([]byte, 16)}), 5, 20).Draw(t, "changes")
			left := filesOf(t, dir)
			change(t, s, next)
			must(t, s.Crash())
			after := filesOf(t, dir)
			if rapid.Bool().Draw(t, "the tree was written") {
				maps.Copy(left, after)
				maps.Copy(rows, next)
			} else {
				delete(after, mailstore.FileName)
				for _, name := range slices.Sorted(maps.Keys(after)) {
					b, had := after[name], min(len(left[name]), len(after[name]))
					left[name] = b[:rapid.IntRange(had, len(b)).Draw(t, "length")]
					clear(b[rapid.IntRange(had, len(b)).Draw(t, "zeros from"):])
				}
			}
			left.writeTo(t, dir)
			s = openSmall(t, dir)
			wantRows(t, s, rows)
		}
	})
}

func TestAnyDamageOfASegmentIsFound(t *testing.T) {
	testenv.Slow(t)
	dir, _, _, _ := filled(t)
	whole, paths := filesOf(t, dir), segmentsOf(t, dir)
	parity := filepath.Join(t.TempDir(), "parity")
	must(t, os.Rename(filepath.Join(dir, "parity"), parity))
	rapid.Check(t, func(t *rapid.T) {
		name := rapid.SampledFrom(paths).Draw(t, "segment")[len(dir)+1:]
		harmed, b := maps.Clone(whole), bytes.Clone(whole[name])
		at := rapid.IntRange(0, len(b)-1).Draw(t, "byte")
		switch rapid.SampledFrom([]string{"flip", "flip", "cut", "remove"}).Draw(t, "harm") {
		case "flip":
			b[at] ^= 1 << rapid.IntRange(0, 7).Draw(t, "bit")
			harmed[name] = b
		case "cut":
			harmed[name] = b[:at]
		case "remove":
			delete(harmed, name)
		}
		harmed.writeTo(t, dir)
		must(t, os.CopyFS(filepath.Join(dir, "parity"), os.DirFS(parity)))
		if err := mailstore.CheckFile(dir, unmetered); !errors.Is(err, fault.Corrupt) {
			t.Fatalf("got %v, want corrupt", err)
		}
	})
}

func TestStoreWithoutSegmentsIsReadAsItIs(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir)
	must(t, errors.Join(s.PutInTree([]byte{1}, rowOf(1, 0)), s.Crash(),
		os.Remove(filepath.Join(dir, "segments"))))
	mailstore.SetSchema(t, filepath.Join(dir, mailstore.FileName), 3)
	s = open(t, dir)
	change(t, s, map[byte][]byte{2: rowOf(2, 0)})
	wantRows(t, s, map[byte][]byte{1: rowOf(1, 0), 2: rowOf(2, 0)})
	change(t, s, map[byte][]byte{1: nil})
	wantRows(t, s, map[byte][]byte{2: rowOf(2, 0)})
}

func FuzzRecords(f *testing.F) {
	dir, _, _, _ := filled(f)
	b, err := os.ReadFile(segmentsOf(f, dir)[0])
	must(f, err)
	f.Add(b[:2000])
	f.Fuzz(func(t *testing.T, b []byte) {
		if n := mailstore.ReadRecords(b); n > len(b) {
			t.Errorf("got records of %d bytes from %d", n, len(b))
		}
	})
}

// TestRowsStayWhileOthersAreRead: they come out of one read with their neighbours, or of one of their own.
func TestRowsStayWhileOthersAreRead(t *testing.T) {
	s, rows := openSmall(t, t.TempDir()), map[byte][]byte{}
	defer s.Close()
	for key := range byte(100) {
		rows[key] = rowOf(key, time.Hour)[:rowSize-int(key)%7*100]
	}
	change(t, s, rows)
	rapid.Check(t, func(t *rapid.T) {
		steps := rapid.SliceOf(rapid.SampledFrom([]byte{0, 1, 1, 1, 2, 40, 99})).Draw(t, "steps")
		must(t, s.Edit(func(tx statemachine.Tx) {
			got, key := map[byte][]byte{}, byte(0)
			for _, step := range steps {
				key = (key + step) % 100
				got[key] = tx.Get(statemachine.TableMail, []byte{key})
			}
			for key, row := range got {
				if !bytes.Equal(row, rows[key]) {
					t.Errorf("row %d: got %.8x, want %.8x", key, row, rows[key])
				}
			}
		}))
	})
}
