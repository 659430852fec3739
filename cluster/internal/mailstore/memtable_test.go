package mailstore_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/starling-swarm/starling/cluster/internal/disk"
	"github.com/starling-swarm/starling/cluster/internal/mailstore"
	"github.com/starling-swarm/starling/cluster/internal/mailstore/storetest"
	"github.com/starling-swarm/starling/cluster/internal/statemachine"
)

// TestRowsAreTheSameWhereverTheyLie changes and reads rows, in the memtables, in the file and in segments,
// and compares each answer with tables in memory.
func TestRowsAreTheSameWhereverTheyLie(t *testing.T) {
	dir := t.TempDir()
	rapid.Check(t, func(t *rapid.T) {
		files{}.writeTo(t, dir)
		small := mailstore.Options{Budget: &mailstore.Budget{Bytes: 500}, SegmentBytes: 1000}
		s, err := mailstore.Open(dir, small)
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		want := new(storetest.Memory)
		table := rapid.SampledFrom([]statemachine.Table{statemachine.TableMail, statemachine.TableDue})
		key := rapid.SliceOfN(rapid.SampledFrom([]byte{0, 1, 0xff}), 1, 4)
		same := func(what string, got, want []byte) {
			if !bytes.Equal(got, want) || (got == nil) != (want == nil) {
				t.Fatalf("%s: got %x, want %x", what, got, want)
			}
		}
		for range rapid.IntRange(1, 12).Draw(t, "entries") {
			err := s.Edit(func(tx statemachine.Tx) {
				var undo []func()
				for range rapid.IntRange(1, 12).Draw(t, "steps") {
					table, key := table.Draw(t, "table"), key.Draw(t, "key")
					switch rapid.SampledFrom([]string{"get", "next", "take", "put", "delete", "save", "undo"}).Draw(t,
						"step") {
					case "get":
						same("get", tx.Get(table, key), want.Get(table, key))
						header, size := tx.Header(key)
						wantHeader, wantSize := want.Header(key)
						same("header", fmt.Append(nil, header, size), fmt.Append(nil, wantHeader, wantSize))
					case "save":
						undo = append(undo, tx.Save(table, key), want.Save(table, key))
						tx.Delete(table, key)
						want.Delete(table, key)
					case "undo":
						for _, restore := range slices.Backward(undo) {
							restore()
						}
						undo = nil
					case "next":
						k, v := tx.Next(table, key)
						wantK, wantV := want.Next(table, key)
						same("next key", k, wantK)
						same("next value", v, wantV)
						_, v = tx.NextIn(table, key[:1], key)
						_, wantV = want.NextIn(table, key[:1], key)
						same("next value with the prefix", v, wantV)
					case "take": // as expiry does
						for {
							k, _ := tx.Next(table, nil)
							wantK, _ := want.Next(table, nil)
							same("first key", k, wantK)
							if k == nil || bytes.Compare(k, key) >= 0 {
								break
							}
							k = bytes.Clone(k)
							tx.Delete(table, k)
							want.Delete(table, k)
						}
					case "put":
						value := rapid.SliceOfN(rapid.Byte(), 0, 40).Draw(t, "value")
						value = bytes.Repeat(value,
							rapid.SampledFrom([]int{1, 30, 30, 1700}).Draw(t, "times"))
						if want.Get(table, key) == nil && rapid.Bool().Draw(t, "insert") {
							tx.Insert(table, key, value)
						} else {
							tx.Put(table, key, value)
						}
						want.Put(table, key, value)
					case "delete":
						tx.Delete(table, key)
						want.Delete(table, key)
					}
				}
			})
			if err != nil {
				t.Fatal(err)
			}
			if rapid.IntRange(0, 4).Draw(t, "flush") == 0 {
				if err := s.Flush(); err != nil {
					t.Fatal(err)
				}
			}
		}
		if err := s.Flush(); err != nil {
			t.Fatal(err)
		}
		if err := s.Check(func(int) error { return nil }); err != nil {
			t.Fatal(err)
		}
	})
}

// TestMailFetchedBeforeAFlushIsNotWritten: mail that was fetched before a flush costs the disk nothing.
func TestMailFetchedBeforeAFlushIsNotWritten(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir)
	written := func(body string) bool {
		t.Helper()
		if err := s.Flush(); err != nil {
			t.Fatal(err)
		}
		file, err := os.ReadFile(filepath.Join(dir, mailstore.FileName))
		if err != nil {
			t.Fatal(err)
		}
		return bytes.Contains(file, []byte(body))
	}
	err := s.Edit(func(tx statemachine.Tx) {
		tx.Put(statemachine.TableMail, []byte("1"), []byte("it stays"))
		tx.Put(statemachine.TableMail, []byte("2"), []byte("it goes"))
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Edit(func(tx statemachine.Tx) {
		tx.Delete(statemachine.TableMail,
			[]byte("2"))
	}); err != nil {
		t.Fatal(err)
	}
	if !written("it stays") || written("it goes") {
		t.Error("the file has what went, or lacks what stays")
	}
}

// put applies an entry with one row of a size.
func put(t *testing.T, s *mailstore.Store, key string, size int) {
	t.Helper()
	row := make([]byte, size)
	must(t, s.Edit(func(tx statemachine.Tx) { tx.Put(statemachine.TableDue, []byte(key), row) }))
}

func TestStoresShareTheirBudget(t *testing.T) {
	o := mailstore.Options{Budget: &mailstore.Budget{Bytes: 4 << 20}}
	for _, c := range []struct {
		stores  int
		written bool
	}{{4, true}, {1, false}} { // who was closed counts no more
		var all []*mailstore.Store
		dir := ""
		for range c.stores {
			dir = t.TempDir()
			s, err := mailstore.Open(dir, o)
			must(t, err)
			all = append(all, s)
		}
		for i := range 20 {
			put(t, all[len(all)-1], fmt.Sprint(i), 64<<10)
		}
		for _, s := range all {
			must(t, s.Crash())
		}
		if index, _ := open(t, dir).Applied(); index > 0 != c.written {
			t.Errorf("one of %d stores: got entry %d in its file, want some: %t", c.stores, index, c.written)
		}
	}
}

func TestEntriesAreAppliedWhileASnapshotIsWritten(t *testing.T) {
	slow := make(chan struct{})
	below := disk.New(disk.Config{Before: func() { <-slow }})
	s, err := mailstore.Open(t.TempDir(), mailstore.Options{Disk: below})
	must(t, err)
	defer s.Close()
	put(t, s, "before", 1)
	snap, err := s.Snapshot()
	must(t, err)
	defer snap.Release()
	put(t, s, "behind", 1)
	close(slow)
	must(t, s.Flush())
	var state bytes.Buffer
	must(t, snap.Persist(&state))
	if !bytes.Contains(state.Bytes(), []byte("before")) || bytes.Contains(state.Bytes(), []byte("behind")) {
		t.Errorf("got %q, want the row from before and no other", state.Bytes())
	}
}
