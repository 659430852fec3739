package store

import (
	"encoding/hex"
	"errors"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/safefile"
)

// Open opens or creates the database at path under key. Its files are readable by their owner only. Errors:
// Corrupt (a wrong key; the database or its log is damaged, truncated or missing), Invalid (a newer format),
// Limited (the disk is full), Internal.
func Open(path string, key private.Key) (*DB, error) {
	db, err := openAs(path, key, schemaVersion)
	if safefile.IsDiskFull(err) && os.Remove(path+reserveEnding) == nil {
		return openAs(path, key, schemaVersion)
	}
	return db, err
}

// openAs is like Open but migrates the schema only up to version.
func openAs(path string, key private.Key, version int) (*DB, error) {
	db := &DB{path: path, stmts: map[string]*sqlite3.Stmt{}, survives: powerCut, damaged: make(chan struct{}),
		mark: markFile{path: path + markEnding, key: key}}
	var err error
	if db.least, err = db.mark.load(); err != nil {
		return nil, classify("open store", err)
	}
	if info, err := os.Stat(path); db.least.commits > 0 && (errors.Is(err, fs.ErrNotExist) ||
		err == nil && info.Size() == 0) {
		return nil, fault.New(fault.Corrupt, "open store", "it is gone")
	}
	if err := errors.Join(ownersOnly(path), removeCopy(path)); err != nil {
		return nil, classify("open store", err)
	}
	if db.conn, err = connect(path, key, nil); err != nil {
		return nil, err
	}
	if err := db.prepareUpgrade(version); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	if pagesOf(db.conn).isPlain() || db.littered {
		if err := renew(db.conn, path, key); err != nil {
			return nil, err
		}
		if db.least, err = db.mark.load(); err != nil {
			return nil, classify("open store", err)
		}
		if db.conn, err = connect(path, key, nil); err != nil {
			return nil, err
		}
	}
	if info, err := os.Stat(path + "-wal"); err == nil && info.Size() > 0 {
		db.behind = true
	}
	if err := db.setup(version); err != nil {
		_ = tidy(db.conn, false) // the log may be the damaged file
		db.bare = false
		return nil, errors.Join(err, db.Close())
	}
	return db, nil
}

func ownersOnly(path string) error {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return err
	}
	return errors.Join(f.Chmod(0o600), f.Close())
}

// uriOf returns SQLite's name for a database. The files that SQLite creates next to it get the database's mode.
func uriOf(path string) string {
	return "file:" + (&url.URL{Path: filepath.ToSlash(path)}).EscapedPath() + "?vfs=" + vfsName +
		"&modeof=" + strings.ReplaceAll(url.QueryEscape(path), "+", "%20") // + is literal in a URI
}

// connect opens the file at path. Damaged pages are read from spare, which may be nil. Closing the connection
// does not checkpoint the log unless tidy enables that.
func connect(path string, key private.Key, spare spare) (*sqlite3.Conn, error) {
	register()
	conn, err := sqlite3.Open(uriOf(path))
	if err != nil {
		return nil, classify("open store", err)
	}
	pagesOf(conn).spare = spare
	// The order matters: the key before anything reads a page, exclusive locking before the log is opened.
	b := key.Reveal()
	for _, pragma := range []string{
		"PRAGMA hexkey='" + hex.EncodeToString(b[:]) + "'",
		"PRAGMA locking_mode=exclusive",
		"PRAGMA fullfsync=on", // on macOS a plain fsync leaves the data in the drive's cache
		"PRAGMA temp_store=memory",
		cachePragma(usualCache),
	} {
		if err = conn.Exec(pragma); err != nil {
			break
		}
	}
	if err == nil {
		err = tidy(conn, false)
	}
	if err != nil {
		conn.Close()
		return nil, classify("open store", err)
	}
	return conn, nil
}

// tidy sets whether closing the connection checkpoints the log into the database.
func tidy(conn *sqlite3.Conn, atEnd bool) error {
	_, err := conn.Config(sqlite3.DBCONFIG_NO_CKPT_ON_CLOSE, !atEnd)
	return err
}

// renew copies the rows of a database into a new file, and closes conn. In earlier formats pages have no integrity
// check, or hold deleted content.
func renew(conn *sqlite3.Conn, path string, key private.Key) error {
	_, _, err := conn.WALCheckpoint("", sqlite3.CHECKPOINT_TRUNCATE)
	if err = errors.Join(err, conn.Close()); err != nil {
		return classify("open store", err)
	}
	fresh := path + copyEnding
	s, err := Salvage(path, fresh, key)
	if err == nil && len(s.Gaps) > 0 {
		err = fault.New(fault.Corrupt, "open store", "part of the file is unreadable")
	}
	if err != nil {
		return err
	}
	return ReplaceWith(fresh, path)
}

// ReplaceWith replaces the database at to with the closed one at from.
func ReplaceWith(from, to string) error {
	// The old log is valid only for the old database, and the old mark would report lost transactions.
	for _, ending := range []string{"-wal", markEnding, spareEnding} {
		if err := os.Remove(to + ending); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return classify("replace store", err)
		}
	}
	_ = os.Remove(from + reserveEnding) // the database at to has its own
	for _, ending := range []string{"", spareEnding, markEnding} {
		err := safefile.Rename(from+ending, to+ending)
		if err != nil && (ending == "" || !errors.Is(err, fs.ErrNotExist)) {
			return classify("replace store", err)
		}
	}
	return nil
}

func (db *DB) setup(want int) error {
	version, err := db.version()
	if err != nil {
		return err
	}
	if version == 0 {
		if _, err := db.conn.FileControl("", sqlite3.FCNTL_RESERVE_BYTES, tailSize); err != nil {
			return classify("open store", err)
		}
	}
	if err := db.configure(); err != nil {
		return classify("open store", err)
	}
	was := db.least
	db.least.boot = thisBoot()
	if version > 0 {
		if err := db.complete(was); err != nil {
			return err
		}
	}
	if version < firstWithoutFTS {
		if err := registerFTS(db.conn); err != nil {
			return classify("open store", err)
		}
	}
	if err := db.migrate(version, want); err != nil {
		return err
	}
	db.checkpointLater()
	if db.behind || version < want {
		db.emptyLogLater()
	}
	db.bare = version < want || loadSpare(db.path+spareEnding, db.mark.key) == nil
	return classify("open store", tidy(db.conn, true))
}

// configure sets up a new connection.
func (db *DB) configure() error {
	for _, pragma := range []string{
		"PRAGMA journal_mode=wal",
		"PRAGMA synchronous=" + string(powerCut),
		"PRAGMA foreign_keys=on",
		"PRAGMA secure_delete=on",
		"PRAGMA max_page_count=33554431", // see clearGap
	} {
		if err := db.conn.Exec(pragma); err != nil {
			return err
		}
	}
	return errors.Join(registerErasure(db.conn), registerJournal(db.conn), registerFiles(db.conn))
}

// complete checks the database against the mark found on opening: see mark.go.
func (db *DB) complete(was mark) error {
	var has uint64
	if err := db.View(func(tx *Tx) error {
		has = metaCommits.Get(tx)
		return nil
	}); err != nil {
		return err
	}
	if least := was.least(thisBoot()); has < least {
		return fault.New(fault.Corrupt, "open store", "the write-ahead log is damaged or missing, and the "+
			"last %d changes with it",
			least-has)
	}
	db.least.commits, db.least.durable = has, min(was.durable, has)
	return nil
}
