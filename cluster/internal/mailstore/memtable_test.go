package mailstore_test

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"pgregory.net/rapid"

	"github.com/starling-swarm/starling/cluster/internal/mailstore"
	"github.com/starling-swarm/starling/cluster/internal/mailstore/storetest"
	"github.com/starling-swarm/starling/cluster/internal/statemachine"
)

// TestRowsAreTheSameWhereverTheyLie changes and reads rows, in the memtables, in the file and in segments,
// and compares each answer with tables in memory.
func TestRowsAreTheSameWhereverTheyLie(t *testing.T) {
	dir := t.TempDir()
	rapid.Check(t, func(t *rapid.T) {
		if err := mailstore.Discard(dir); err != nil {
			t.Fatal(err)
		}
		s, err := mailstore.Open(dir, mailstore.Options{FlushBytes: 500, SegmentBytes: 1000})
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
				for range rapid.IntRange(1, 12).Draw(t, "steps") {
					table, key := table.Draw(t, "table"), key.Draw(t, "key")
					switch rapid.SampledFrom([]string{"get", "next", "take", "put", "delete"}).Draw(t, "step") {
					case "get":
						same("get", tx.Get(table, key), want.Get(table, key))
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
						value = bytes.Repeat(value, rapid.SampledFrom([]int{1, 30}).Draw(t, "times"))
						tx.Put(table, key, value)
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

// TestWhatCameAndWentIsNotWritten: mail that was fetched before a flush costs the disk nothing.
func TestWhatCameAndWentIsNotWritten(t *testing.T) {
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
	if err := s.Edit(func(tx statemachine.Tx) { tx.Delete(statemachine.TableMail, []byte("2")) }); err != nil {
		t.Fatal(err)
	}
	if !written("it stays") || written("it goes") {
		t.Error("the file has what went, or lacks what stays")
	}
}
