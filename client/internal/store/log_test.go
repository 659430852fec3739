package store

import (
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/ncruces/go-sqlite3"
	"github.com/ncruces/go-sqlite3/vfs"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// TestEveryTransactionOutlivesTheProcess looks after transactions at what the files hold: they are of all
// sizes, some larger than SQLite's memory, some are given up, and the log begins anew now and then.
func TestEveryTransactionOutlivesTheProcess(t *testing.T) {
	testenv.Slow(t)
	path := filepath.Join(t.TempDir(), "store.db")
	db := open(t, path)
	defer drop(db)
	must(t, db.conn.Exec("PRAGMA cache_size=12"))
	random := rand.New(rand.NewPCG(1, 2))
	enough := errors.New("enough")
	for round := range 60 {
		update, giveUp := db.UpdateLazy, random.IntN(4) == 0
		if random.IntN(2) == 0 {
			update = db.Update
		}
		if err := update(func(tx *Tx) error {
			for range 1 + random.IntN(3)*random.IntN(12) {
				tx.AddMessage(newMessage(1, strings.Repeat("text ", random.IntN(2_000))))
				NumberKey("cursor").Set(tx, random.Uint64())
				tx.MarkHandedOut(newMessage(1, "").Sender, newMessage(1, "").ID)
			}
			if giveUp {
				return enough
			}
			return tx.Err()
		}); giveUp != errors.Is(err, enough) || !giveUp && err != nil {
			t.Fatal(err)
		}
		if random.IntN(8) == 0 {
			must(t, db.conn.Exec("PRAGMA wal_checkpoint(restart)"))
		}
		if round%3 > 0 {
			continue
		}
		files, dir := readFiles(t, filepath.Dir(path)), t.TempDir() // before the log is read
		want, err := everything(db)
		must(t, err)
		for name, b := range files {
			must(t, os.WriteFile(filepath.Join(dir, name), b, 0o600))
		}
		left := open(t, filepath.Join(dir, "store.db"))
		if got, err := everything(left); err != nil || got != want {
			t.Fatalf("round %d: the files hold something else (%v)", round, err)
		}
		drop(left)
	}
}

// full is a disk that has no room for anything but so many writes; negative: for all.
type full struct{ vfs.VFS }

var room atomic.Int64

// written counts the bytes written to all databases and their logs.
var written atomic.Int64

// writes counts the calls that wrote them.
var writes atomic.Int64

func init() {
	room.Store(-1)
	vfs.Register(TestVFS, full{vfs.Find("")})
}

func (v full) OpenFilename(name *vfs.Filename, flags vfs.OpenFlag) (vfs.File, vfs.OpenFlag, error) {
	f, flags, err := v.VFS.(vfs.VFSFilename).OpenFilename(name, flags)
	return fullFile{f}, flags, err
}

type fullFile struct{ vfs.File }

func (f fullFile) WriteAt(b []byte, off int64) (n int, err error) {
	writes.Add(1)
	for block := range slices.Chunk(b, pageSize) {
		left := room.Load()
		if left == 0 {
			return n, sqlite3.FULL
		}
		if left > 0 {
			room.Add(-1)
		}
		if _, err := f.File.WriteAt(block, off+int64(n)); err != nil {
			return n, err
		}
		n += len(block)
		written.Add(int64(len(block)))
	}
	return n, nil
}

// TestFullDiskTakesNothingBack lets the disk run full in the middle of transactions. What was written is read
// while it is full, what was refused is not there, and all goes on when there is room again.
func TestFullDiskTakesNothingBack(t *testing.T) {
	testenv.Slow(t)
	db := fresh(t)
	defer room.Store(-1)
	must(t, db.conn.Exec("PRAGMA cache_size=12")) // it reads from the disk
	random := rand.New(rand.NewPCG(3, 4))
	want, err := everything(db)
	must(t, err)
	const rounds = 100
	refused := 0
	for round := range rounds {
		update := db.UpdateLazy
		if random.IntN(2) == 0 {
			update = db.Update
		}
		room.Store(int64(random.IntN(60)))
		err := update(func(tx *Tx) error {
			for range 1 + random.IntN(3)*random.IntN(8) {
				tx.AddMessage(newMessage(1, strings.Repeat("text ", random.IntN(1_000))))
			}
			return tx.Err()
		})
		room.Store(0)
		got, rerr := everything(db)
		must(t, rerr)
		switch {
		case err == nil && got == want:
			t.Fatalf("round %d: what was written is not there", round)
		case err != nil && !errors.Is(err, fault.Limited):
			t.Fatalf("round %d: got %v, want that the disk is full", round, err)
		case err != nil && got != want:
			t.Fatalf("round %d: what was refused is there", round)
		case err != nil:
			refused++
		}
		want = got
	}
	if refused == 0 || refused == rounds {
		t.Errorf("%d of %d transactions were refused, want some", refused, rounds)
	}
}
