package store

import (
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// TestCheckpointsWaitForAPause: none is made inside of a transaction, and all the same no log grows for ever.
func TestCheckpointsWaitForAPause(t *testing.T) {
	testenv.Extended(t)
	for name, tt := range map[string]struct {
		between time.Duration // transactions
		made    bool
	}{"a pause": {2 * pause, true}, "no pause, and a log that is short enough": {pause / 2, false}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				db := fresh(t)
				write := func(pages int) {
					must(t, db.UpdateLazy(func(tx *Tx) error {
						tx.AddMessage(newMessage(1, strings.Repeat("x", pages*pageSize/2)))
						return tx.Err()
					}))
				}
				size := func() int64 {
					info, err := os.Stat(db.path)
					must(t, err)
					return info.Size()
				}
				write(logEnough)
				before := size()
				for range 3 {
					time.Sleep(tt.between)
					synctest.Wait()
					write(1)
				}
				if made := size() > before; made != tt.made {
					t.Errorf("a checkpoint was made: got %v, want %v", made, tt.made)
				}
				write(maxLog)
				write(1)
				for range 3 {
					time.Sleep(pause / 2)
					synctest.Wait()
					write(1)
				}
				if size() < maxLog*pageSize {
					t.Error("a long log still waits for a pause")
				}
			})
		})
	}
}

// withLongLog returns a database with about the given number of new pages in its log, and its rows. No timer runs a checkpoint.
func withLongLog(t *testing.T, pages int) (*DB, string) {
	db := fresh(t)
	db.checkpoint()
	must(t, db.Update(func(tx *Tx) error {
		tx.AddMessage(newMessage(1, strings.Repeat("x", pages*pageSize/2)))
		return tx.Err()
	}))
	db.rest.Stop()
	db.empty.Stop()
	rows, err := everything(db)
	must(t, err)
	return db, rows
}

func TestCheckpointWritesAdjacentPagesAtOnce(t *testing.T) {
	db, _ := withLongLog(t, 400)
	bytesBefore := written.Load()
	callsBefore := writes.Load()
	db.checkpoint()
	pages := (written.Load() - bytesBefore) / pageSize
	if calls := writes.Load() - callsBefore; pages < 200 || calls > pages/10 {
		t.Errorf("got %d writes of %d pages, want at least 200 pages and 10 for each write", calls, pages)
	}
}

func TestCheckpointOnAFullDiskKeepsTheLog(t *testing.T) {
	defer room.Store(-1)
	const pages = 20
	for free := range int64(2 * pages) { // also fails the last write, which SQLite takes for done
		db, want := withLongLog(t, pages)
		room.Store(free)
		db.checkpoint()
		room.Store(-1)
		db.emptyLog()
		if got, err := everything(db); err != nil || got != want {
			t.Fatalf("with room for %d pages: got other rows (%v), want those from before the checkpoint", free, err)
		}
	}
}
