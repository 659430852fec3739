package store

import (
	"math"
	"os"
	"time"

	"github.com/ncruces/go-sqlite3"
)

// A checkpoint copies the pages of the log into the database, and waits for the disk. SQLite makes one inside
// of the transaction that has brought the log to a length, and that may be somebody's message. So it is made
// here, once nothing was written for a moment.

const (
	logEnough = 1_000                  // pages of a log that is worth a checkpoint
	maxLog    = 4_000                  // pages, 16 MB, from which on it is not put off any more
	pause     = 200 * time.Millisecond // without a transaction
)

// checkpointLater has SQLite tell how long the log is instead of making checkpoints.
func (db *DB) checkpointLater() {
	// It must not fire before it is stopped, however slow the machine is: the connection is in use without
	// the lock.
	db.rest = time.AfterFunc(math.MaxInt64, db.checkpoint)
	db.rest.Stop()
	db.conn.WALHook(func(_ *sqlite3.Conn, _ string, pages int) error {
		if pages >= logEnough && (pages < maxLog || !db.resting) {
			db.rest.Reset(pause)
			db.resting = true
		}
		return nil
	})
}

func (db *DB) checkpoint() {
	// The log has to be on disk first. That takes longest, and needs no lock.
	if log, err := os.OpenFile(db.path+"-wal", os.O_WRONLY, 0); err == nil {
		_, _ = log.Sync(), log.Close() // SQLite syncs again, and meets what has failed
	}
	db.mu.Lock()
	defer db.mu.Unlock()
	db.resting = false
	if db.usable() != nil {
		return
	}
	if _, _, err := db.conn.WALCheckpoint("", sqlite3.CHECKPOINT_PASSIVE); err != nil {
		_ = db.fail(err) // what is no damage is tried again after the next transaction
	}
}
