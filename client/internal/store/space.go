package store

import (
	"encoding/hex"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/ncruces/go-sqlite3"

	"github.com/starling-swarm/starling/internal/safefile"
	"github.com/starling-swarm/starling/internal/volume"
)

// SQLite reuses the pages of deleted rows, but does not give them back to the disk. And a deletion needs space itself, for
// its pages in the log. So a database that has lost many rows is rewritten, and a file beside it reserves space for
// deletions on a full disk.

const (
	reserveEnding = "-reserve"
	maxReserve    = 4 << 20
	copyEnding    = ".new"

	// A database is rewritten once this many pages are free, if they are also this part of it.
	minFreePages = 256
	freeShare    = 8
)

// pageCounts returns the database's pages, and how many of them are free.
func (db *DB) pageCounts() (all, free int64) {
	tx := &Tx{db: db}
	tx.Query("SELECT page_count, freelist_count FROM pragma_page_count, pragma_freelist_count", nil, func(s *sqlite3.Stmt) bool {
		all = s.ColumnInt64(0)
		free = s.ColumnInt64(1)
		return false
	})
	return all, free
}

func (db *DB) reserveSize() int64 {
	pages, _ := db.pageCounts()
	return min(pages*pageSize, maxReserve)
}

// keepReserve grows the reserve with the database. It takes at most half of the free space, so that the user can use what
// a deletion has freed. A browser would spend too long on it.
func (db *DB) keepReserve() {
	size := db.reserveSize()
	path := db.path + reserveEnding
	var have int64
	if info, err := os.Stat(path); err == nil {
		have = info.Size()
	}
	if have < size*3/4 {
		growReserve(path, have, size)
	}
}

func growReserve(path string, have, size int64) {
	if inBrowser {
		return
	}
	if free, _, err := volume.Free(filepath.Dir(path)); err == nil && free < 2*uint64(size-have) {
		return
	}
	f, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return
	}
	defer f.Close()
	if volume.Occupy(f, have, size) != nil {
		_ = f.Truncate(have)
	}
}

// MakeRoom frees the log and most of the reserve, for a deletion that has failed on a full disk. The rest stays for the next call: a
// failed transaction leaves the disk full of its log, which cannot be emptied unless the database can grow a little.
func (db *DB) MakeRoom() {
	db.mu.Lock()
	defer db.mu.Unlock()
	if db.usable() != nil {
		return
	}
	_ = os.Remove(db.path + reserveEnding)
	db.reclaim()
	if _, _, err := db.conn.WALCheckpoint("", sqlite3.CHECKPOINT_TRUNCATE); err != nil {
		_ = db.fail(err)
		return
	}
	db.reclaim()
	growReserve(db.path+reserveEnding, 0, db.reserveSize()/8)
}

// reclaim waits for freed blocks if the disk is nearly full. That can be slow, because it writes the data of all programs.
func (db *DB) reclaim() {
	dir := filepath.Dir(db.path)
	if free, _, err := volume.Free(dir); err == nil && free < 2*maxReserve {
		volume.Reclaim(dir)
	}
}

// Shrink rewrites the database if much of it is free, and the rows that remain fit into the bytes that room returns. Errors: Limited (the disk
// is full, and nothing has changed), Corrupt, Internal.
func (db *DB) Shrink(room func() int64) error {
	db.mu.Lock()
	defer db.mu.Unlock()
	if err := db.usable(); err != nil {
		return err
	}
	if all, free := db.pageCounts(); free < minFreePages || free < all/freeShare || (all-free)*pageSize > room() {
		return nil
	}
	if err := db.copyTo(db.path + copyEnding); err != nil {
		return errors.Join(db.fail(err), removeCopy(db.path))
	}
	for _, s := range db.stmts {
		s.Close()
	}
	clear(db.stmts)
	db.mark.close()
	db.mark.f = nil
	err := db.conn.Close()
	if err == nil {
		err = ReplaceWith(db.path+copyEnding, db.path)
	}
	// Whichever file is in place has all rows.
	return errors.Join(classify("shrink store", err), removeCopy(db.path), db.reconnect())
}

// copyTo empties the log, and writes the rows to a new file, which is on disk when it returns.
func (db *DB) copyTo(path string) error {
	if err := removeCopy(db.path); err != nil {
		return err
	}
	if _, _, err := db.conn.WALCheckpoint("", sqlite3.CHECKPOINT_TRUNCATE); err != nil {
		return err
	}
	if err := ownersOnly(path); err != nil {
		return err
	}
	key := db.mark.key.Reveal()
	s, _, err := db.conn.Prepare("VACUUM INTO ?")
	if err != nil {
		return err
	}
	defer s.Close()
	if err := s.BindText(1, uriOf(path)+"&hexkey="+hex.EncodeToString(key[:])); err != nil {
		return err
	}
	if err := s.Exec(); err != nil {
		return withoutText(err) // it can quote the key
	}
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// withoutText returns only the code of an error of SQLite.
func withoutText(err error) error {
	if safefile.IsDiskFull(err) {
		return sqlite3.FULL
	}
	if e, ok := errors.AsType[*sqlite3.Error](err); ok {
		return e.ExtendedCode()
	}
	return sqlite3.ERROR
}

// removeCopy removes what an interrupted Shrink has left. It would keep messages that are deleted later.
func removeCopy(path string) error {
	for _, ending := range []string{"", "-journal"} {
		if err := os.Remove(path + copyEnding + ending); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// reconnect opens the file again. If that fails, db is closed.
func (db *DB) reconnect() error {
	conn, err := connect(db.path, db.mark.key, nil)
	if err == nil {
		db.conn = conn
		db.survives = powerCut
		if err = errors.Join(db.configure(), tidy(conn, true)); err != nil {
			conn.Close()
		}
	}
	if err != nil {
		db.closed = true
		return classify("shrink store", err)
	}
	db.conn.WALHook(db.logGrew)
	db.mark.save(db.least)
	db.bare = keepSpare(db.conn, db.path+spareEnding, db.mark.key) != nil
	return nil
}

// ForgetOldest deletes up to n of a conversation's oldest messages, and returns their number. It leaves the newest spared
// ones.
func (tx *Tx) ForgetOldest(conversation string, n, spared int) int64 {
	return tx.forget("seq IN (SELECT seq FROM messages WHERE conversation = ?1 ORDER BY seq "+
		"LIMIT max(0, min(?2, (SELECT count(*) FROM messages WHERE conversation = ?1) - ?3)))", conversation, n, spared)
}
