package store

import (
	"errors"
	"math"
	"os"
	"time"

	"github.com/ncruces/go-sqlite3"
	"github.com/ncruces/go-sqlite3/util/vfsutil"
)

// A checkpoint copies the write-ahead log into the database and waits for the disk. SQLite would run it in
// the transaction that makes the log reach a threshold, which may delay a message. Checkpoints therefore run
// here, after a short time without writes.

const (
	logEnough = 1_000                  // log size in pages that warrants a checkpoint
	maxLog    = 4_000                  // log size in pages (16 MB) at which it is no longer postponed
	pause     = 200 * time.Millisecond // idle time before a checkpoint

	// A browser ends the program without closing the database, so each start reads the whole log. It is kept short.
	browserLog = 50
)

// checkpointLater replaces SQLite's automatic checkpoints with a hook that schedules them.
func (db *DB) checkpointLater() {
	// The timer must not fire before Stop, even on a slow machine: the connection is in use without the lock.
	db.rest = time.AfterFunc(math.MaxInt64, db.checkpoint)
	db.rest.Stop()
	db.conn.WALHook(db.logGrew)
}

func (db *DB) logGrew(_ *sqlite3.Conn, _ string, pages int) error {
	due := pages >= logEnough || (inBrowser && pages >= browserLog)
	overdue := pages >= maxLog && db.resting // the timer is not postponed again
	if due && !overdue {
		db.rest.Reset(pause)
		db.resting = true
	}
	return nil
}

func (db *DB) checkpoint() {
	// Sync the log first. That is the slowest step, and needs no lock.
	if log, err := os.OpenFile(db.path+"-wal", os.O_WRONLY, 0); err == nil {
		_, _ = log.Sync(), log.Close() // SQLite syncs again and reports any failure
	}
	db.mu.Lock()
	defer db.mu.Unlock()
	db.resting = false
	if db.usable() != nil {
		return
	}
	mode := sqlite3.CHECKPOINT_PASSIVE
	if inBrowser {
		mode = sqlite3.CHECKPOINT_TRUNCATE
	}
	// SQLite syncs the database, which flushes the gathered pages, before it reuses the log.
	raw, _ := vfsutil.UnwrapFile[*gatherer](pagesOf(db.conn))
	err := raw.gather(func() error {
		_, _, err := db.conn.WALCheckpoint("", mode)
		return err
	})
	if err != nil {
		_ = db.fail(err) // other errors than damage are retried after the next transaction
	}
}

// logLife is the longest time for which the log keeps earlier versions of pages, and with them deleted content.
const logLife = 20 * time.Second

// emptyLogLater schedules emptyLog, unless it is scheduled.
func (db *DB) emptyLogLater() {
	if !db.emptying {
		db.emptying = true
		db.empty = time.AfterFunc(logLife, db.emptyLog)
	}
}

// emptyLog checkpoints the log and truncates it. A checkpoint alone leaves its frames in the file.
func (db *DB) emptyLog() {
	db.checkpoint()
	db.mu.Lock()
	defer db.mu.Unlock()
	db.emptying = false
	if db.usable() != nil {
		return
	}
	_, _, err := db.conn.WALCheckpoint("", sqlite3.CHECKPOINT_TRUNCATE)
	if err == nil {
		// Cached pages still have the stale bytes that pageFile clears, and would bring them back into the log.
		err = errors.Join(db.conn.ReleaseMemory(), db.conn.Exec(cachePragma(usualCache)))
	}
	if err != nil {
		_ = db.fail(err)
		db.emptyLogLater()
		return
	}
	db.keepReserve()
}
