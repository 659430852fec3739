package store

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ncruces/go-sqlite3"
	"github.com/ncruces/go-sqlite3/ext/fts5"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// filled is a database with messages enough for pages of every kind, and what reading all of it gives. open
// leaves a log behind, as a process that dies does.
func filled(t testing.TB, open bool) (files map[string][]byte, want string) {
	t.Helper()
	dir := t.TempDir()
	db, err := Open(filepath.Join(dir, "store.db"), testKey)
	must(t, err)
	defer db.Close()
	for round := range 2 {
		must(t, db.Update(func(tx *Tx) error {
			for i := range 40 {
				m := newMessage(byte(i%3), strings.Repeat(fmt.Sprint("text ", i, " "), 1+30*i))
				tx.AddMessage(m)
				tx.Seen(m.Sender, m.ID, 1)
			}
			tx.IndexTexts(40)
			return tx.Err()
		}))
		if round == 0 { // the database has half of it, its log the rest
			must(t, db.conn.Exec("PRAGMA wal_checkpoint(truncate)"))
		}
	}
	must(t, db.UpdateLazy(func(tx *Tx) error { NumberKey("cursor").Set(tx, 7); return nil }))
	if want, err = everything(db); err != nil {
		t.Fatal(err)
	}
	if !open {
		must(t, db.Close())
	}
	return readFiles(t, dir), want
}

// drop closes a database whose files nobody needs: without a checkpoint, which waits for the disk.
func drop(db *DB) {
	db.bare = false
	_ = tidy(db.conn, false)
	db.Close()
}

func readFiles(t testing.TB, dir string) map[string][]byte {
	t.Helper()
	files := map[string][]byte{}
	entries, err := os.ReadDir(dir)
	must(t, err)
	for _, e := range entries {
		b, err := os.ReadFile(filepath.Join(dir, e.Name()))
		must(t, err)
		files[e.Name()] = b
	}
	return files
}

// everything reads every row of every table, as text.
func everything(db *DB) (string, error) {
	var out strings.Builder
	err := db.View(func(tx *Tx) error {
		var tables []string
		tx.Query("SELECT name FROM sqlite_schema WHERE type = 'table' AND sql NOT LIKE 'CREATE VIRTUAL%' "+
			"ORDER BY name", nil, func(s *sqlite3.Stmt) bool {
			tables = append(tables, s.ColumnText(0))
			return true
		})
		for _, name := range tables {
			tx.Query(`SELECT * FROM "`+name+`"`, nil, func(s *sqlite3.Stmt) bool {
				for i := range s.ColumnCount() {
					fmt.Fprintf(&out, "%x ", s.ColumnBlob(i, nil))
				}
				return true
			})
		}
		return nil
	})
	return out.String(), err
}

// TestEveryFlippedBitIsFoundOrHarmless flips one bit of the database, its log or its mark at a time: what is
// read then is what was written, or the damage is said.
func TestEveryFlippedBitIsFoundOrHarmless(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	found := map[string]int{}
	for _, open := range []bool{false, true} {
		files, want := filled(t, open)
		random := rand.New(rand.NewPCG(7, 7))
		for name, b := range files {
			tries := 60
			if !open || name != "store.db" && name != "store.db-wal" {
				tries = 15
			}
			for range tries {
				at, bit := random.IntN(len(b)), byte(1)<<random.IntN(8)
				dir := t.TempDir()
				for other, b := range files {
					must(t, os.WriteFile(filepath.Join(dir, other), b, 0o600))
				}
				damaged := append([]byte(nil), b...)
				damaged[at] ^= bit
				must(t, os.WriteFile(filepath.Join(dir, name), damaged, 0o600))
				db, err := Open(filepath.Join(dir, "store.db"), testKey)
				var got string
				if err == nil {
					got, err = everything(db)
					if err != nil && !errors.Is(db.Update(func(*Tx) error { return nil }), fault.Corrupt) {
						t.Errorf("%s, byte %d: the database is still written to", name, at)
					}
					drop(db)
				}
				switch {
				case err == nil && got != want:
					t.Errorf("%s, byte %d, bit %d: something else is read, without an error", name, at, bit)
				case err != nil && !errors.Is(err, fault.Corrupt):
					t.Errorf("%s, byte %d: got %v, want corrupt", name, at, err)
				case err != nil:
					found[name]++
				}
			}
		}
	}
	if found["store.db"] < 50 || found["store.db-wal"] < 40 || len(found) > 2 {
		t.Errorf("found %v: want nearly all of the database and the log, and nothing else", found)
	}
}

// TestMissingFilesAreDetected takes a file away, or a part of it.
func TestMissingFilesAreDetected(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	for _, open := range []bool{false, true} {
		files, want := filled(t, open)
		for name, b := range files {
			for what, left := range map[string][]byte{"absent": nil, "empty": {}, "cut": b[:len(b)/2],
				"cut by a little": b[:len(b)-3]} {
				t.Run(fmt.Sprint(name, " ", what, ", open ", open), func(t *testing.T) {
					dir := t.TempDir()
					for other, b := range files {
						must(t, os.WriteFile(filepath.Join(dir, other), b, 0o600))
					}
					path := filepath.Join(dir, name)
					must(t, os.WriteFile(path, left, 0o600))
					if left == nil {
						must(t, os.Remove(path))
					}
					db, err := Open(filepath.Join(dir, "store.db"), testKey)
					var got string
					if err == nil {
						got, err = everything(db)
						drop(db)
					}
					harmless := name != "store.db" && name != "store.db-wal"
					if harmless && err != nil || err == nil && got != want || err != nil &&
						!errors.Is(err, fault.Corrupt) {
						t.Errorf("got %v, right %v", err, got == want)
					}
				})
			}
		}
	}
}

// TestPowerCutIsNoDamage loses what was not synced, with the mark ahead of it, and starts the machine anew.
func TestPowerCutIsNoDamage(t *testing.T) {
	m := mark{commits: 9, durable: 4, boot: [bootSize]byte{1}}
	if got := m.least([bootSize]byte{2}); got != 4 {
		t.Errorf("after a power cut: got %d, want the 4 that were synced", got)
	}
	if got := m.least([bootSize]byte{1}); got != 9 {
		t.Errorf("after a death: got %d, want all 9", got)
	}
	if got := (mark{commits: 9, durable: 4}).least([bootSize]byte{}); got != 4 {
		t.Errorf("where starts are not told apart: got %d, want 4", got)
	}
}

func FuzzBeside(f *testing.F) {
	f.Add(mark{commits: 1, durable: 1}.encode(testKey), []byte("1234"))
	f.Add(spare{0: make([]byte, pageSize)}.encode(testKey), make([]byte, markSize))
	f.Fuzz(func(t *testing.T, file, plain []byte) {
		decodeMark(testKey, file)
		decodeSpare(testKey, file)
		decodeMark(testKey, seal(testKey, markLabel, plain))
		for _, page := range decodeSpare(testKey, seal(testKey, spareLabel, plain)) {
			if len(page) != pageSize {
				t.Errorf("a page has %d bytes", len(page))
			}
		}
	})
}

// TestDamageUnderARunningProcess changes the log of an open database: no checkpoint makes it good.
func TestDamageUnderARunningProcess(t *testing.T) {
	path := filepath.Join(t.TempDir(), "store.db")
	db := open(t, path)
	defer db.Close()
	must(t, db.Update(func(tx *Tx) error { tx.AddMessage(newMessage(1, strings.Repeat("x", 50_000))); return nil }))
	b, err := os.ReadFile(path + "-wal")
	must(t, err)
	for at := pageSize; at < len(b); at += pageSize {
		b[at] ^= 1
	}
	must(t, os.WriteFile(path+"-wal", b, 0o600))
	err = db.conn.Exec("PRAGMA wal_checkpoint(truncate)")
	if err = classify("", err); !errors.Is(err, fault.Corrupt) {
		t.Errorf("checkpoint: got %v, want corrupt", err)
	}
}

// TestOldDatabaseGetsChecksums opens a database of a version that had none.
func TestOldDatabaseGetsChecksums(t *testing.T) {
	path := filepath.Join(t.TempDir(), "store.db")
	key := testKey.Reveal()
	conn, err := sqlite3.Open("file:" + path + "?vfs=adiantum&hexkey=" + hex.EncodeToString(key[:]))
	must(t, err)
	must(t, fts5.Register(conn))
	must(t, conn.Exec("PRAGMA locking_mode=exclusive; PRAGMA journal_mode=wal; PRAGMA user_version=1;"+schema1+
		"INSERT INTO meta VALUES ('cursor', x'0000000000000007')"))
	must(t, conn.Close())
	for range 2 {
		db := open(t, path)
		if n, err := db.conn.FileControl("", sqlite3.FCNTL_RESERVE_BYTES); n != tailSize || err != nil {
			t.Errorf("got %v bytes for checksums, %v", n, err)
		}
		must(t, db.View(func(tx *Tx) error {
			if NumberKey("cursor").Get(tx) != 7 {
				t.Errorf("got cursor %d, want 7", NumberKey("cursor").Get(tx))
			}
			return nil
		}))
		must(t, db.Close())
	}
}

// TestUpdateMakesEarlierTransactionsDurable: one that writes nothing counts, too.
func TestUpdateMakesEarlierTransactionsDurable(t *testing.T) {
	path := filepath.Join(t.TempDir(), "store.db")
	db := open(t, path)
	defer db.Close()
	nothing := func(*Tx) error { return nil }
	durable := func() uint64 { return db.least.durable }
	must(t, db.UpdateLazy(func(tx *Tx) error { NumberKey("n").Set(tx, 1); return nil }))
	if db.least.commits == durable() {
		t.Fatal("a lazy transaction is taken for durable")
	}
	must(t, db.Update(nothing))
	if db.least.commits != durable() {
		t.Error("an Update without a write synced nothing")
	}
	before := db.least
	must(t, db.Update(nothing))
	if db.least != before {
		t.Error("an Update without anything to sync wrote something")
	}
}

// TestSalvage reads databases of which half of the pages, or the log, are gone.
func TestSalvage(t *testing.T) {
	testenv.Slow(t)
	files, _ := filled(t, true)
	closed, _ := filled(t, false)
	for name, tt := range map[string]struct {
		files  map[string][]byte
		damage func(map[string][]byte)
		least  int
		gap    string
	}{
		"nothing is damaged": {closed, func(map[string][]byte) {}, 80, ""},
		"the log is gone":    {files, func(f map[string][]byte) { delete(f, "store.db-wal") }, 40, "log"},
		"every eighth page is damaged": {closed, func(f map[string][]byte) {
			for at := 4 * pageSize; at < len(f["store.db"]); at += 8 * pageSize {
				f["store.db"][at] ^= 1
			}
		}, 10, "messages"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			damaged := map[string][]byte{}
			for name, b := range tt.files {
				damaged[name] = bytes.Clone(b)
			}
			tt.damage(damaged)
			for name, b := range damaged {
				must(t, os.WriteFile(filepath.Join(dir, name), b, 0o600))
			}
			path := filepath.Join(dir, "fresh.db")
			s, err := Salvage(filepath.Join(dir, "store.db"), path, testKey)
			must(t, err)
			if s.Messages < tt.least || tt.gap != "" && !slices.Contains(s.Gaps, tt.gap) ||
				tt.gap == "" && len(s.Gaps) > 0 {
				t.Errorf("got %+v, want %d messages at least, and gap %q", s, tt.least, tt.gap)
			}
			db := open(t, path)
			defer db.Close()
			must(t, db.Check())
			if now := readFiles(t, dir)["store.db"]; !bytes.Equal(now, damaged["store.db"]) {
				t.Error("the damaged database was changed")
			}
		})
	}
}
