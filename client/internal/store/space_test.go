package store

import (
	"errors"
	"math"
	"os"
	"strings"
	"testing"

	"github.com/ncruces/go-sqlite3"
)

func fileSize(t *testing.T, path string) int64 {
	info, err := os.Stat(path)
	must(t, err)
	return info.Size()
}

func TestShrinkGivesSpaceBackAndKeepsTheOtherRows(t *testing.T) {
	db := fresh(t)
	path := db.path
	must(t, db.Update(func(tx *Tx) error {
		for i := range 400 {
			m := newMessage(1, strings.Repeat("word ", 1_000))
			m.Conversation = "long"
			if i%100 == 0 {
				m.Conversation = "short"
			}
			tx.AddMessage(m)
		}
		return tx.Err()
	}))
	db.emptyLog()
	before := fileSize(t, path)
	if got := fileSize(t, path+reserveEnding); got != min(before, maxReserve) {
		t.Errorf("got a reserve of %d bytes beside a store of %d", got, before)
	}
	must(t, db.Update(func(tx *Tx) error {
		if first, rest := tx.ForgetOldest("long", 300, 1), tx.ForgetOldest("long", 300, 1); first != 300 || rest != 95 {
			t.Errorf("deleted %d and %d messages, want 300 and 95", first, rest)
		}
		return tx.Err()
	}))
	must(t, db.Shrink(func() int64 { return 1000 }))
	if got := fileSize(t, path); got < before {
		t.Errorf("without room: the store has shrunk from %d to %d bytes", before, got)
	}
	must(t, db.Shrink(func() int64 { return math.MaxInt64 }))
	if got := fileSize(t, path); got > before/4 {
		t.Errorf("got %d bytes of %d, want at most a quarter", got, before)
	}
	must(t, db.Update(func(tx *Tx) error {
		tx.ForgetOldest("long", 1, 0)
		return tx.Err()
	}))
	must(t, db.Close())

	must(t, os.WriteFile(path+copyEnding, []byte("left by a crash"), 0o600))
	db, err := Open(path, testKey)
	must(t, err)
	defer db.Close()
	must(t, db.Check())
	must(t, db.View(func(tx *Tx) error {
		if got := tx.CountMessages(); got != 4 {
			t.Errorf("got %d messages, want 4", got)
		}
		return tx.Err()
	}))
	if _, err := os.Stat(path + copyEnding); err == nil {
		t.Error("the copy of an interrupted Shrink has stayed")
	}
}

func TestFailedCopyDoesNotShowTheKey(t *testing.T) {
	db := fresh(t)
	taken := db.path + ".taken"
	must(t, os.Mkdir(taken+"-journal", 0o700))
	must(t, os.WriteFile(taken, []byte(strings.Repeat("no database", 1000)), 0o600))
	if _, detailed := errors.AsType[*sqlite3.Error](db.copyTo(taken)); detailed {
		t.Error("got SQLite's text, which can quote the URI with the key")
	}
}
