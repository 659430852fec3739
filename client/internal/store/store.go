// Package store is a profile's local database of messages, the outbox, peers, documents and cursors. It is
// one SQLite file, encrypted page by page with Adiantum.
//
// Every page has a checksum (pages.go), and a mark file records how many transactions the database must hold
// (mark.go). After any damage is detected, every call fails with Corrupt and Damaged is signaled. Salvage
// copies the readable rows into a new database.
//
// One connection serves the whole process behind a mutex. The profile's lock keeps other processes out, so
// SQLite runs in exclusive locking mode without shared memory. Update returns once its transaction is on
// disk. UpdateLazy survives a crash of the process but not necessarily a power loss; use it for data that the
// mailbox still holds, because the cursor rolls back with it. Errors are of package fault: Corrupt for a
// wrong key or a damaged file, Limited for a full disk, and otherwise Internal, with the operating system's
// error in the chain.
package store

import (
	"reflect"
	"sync"
	"time"

	"github.com/ncruces/go-sqlite3"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/notify"
	"github.com/starling-swarm/starling/internal/unixms"
)

// DB is an open database.
type DB struct {
	mu       sync.Mutex
	conn     *sqlite3.Conn
	stmts    map[string]*sqlite3.Stmt
	survives durability // the current setting
	behind   bool       // some transactions may not be synced yet
	mark     markFile
	least    mark // the contents of mark
	hook     func(point string) error
	closed   bool
	path     string
	migrated bool // by this Open: see upgrade.go
	littered bool // the file is from before firstErasing
	bare     bool // the schema pages have no copy yet: see spare.go

	rest    *time.Timer // runs checkpoint; nil until the database is open
	resting bool        // rest is armed

	empty    *time.Timer // runs emptyLog; nil until the first write
	emptying bool        // empty is armed

	erased    notify.Broadcast // see Erased
	scheduled notify.Broadcast // see GroupTaskScheduled

	damage  error // the damage found; nil: none
	damaged chan struct{}
}

var errClosed = fault.New(fault.Internal, "use store", "it is closed")

// PagesRead returns how many pages were read from the files since Open.
func (db *DB) PagesRead() int64 {
	db.mu.Lock()
	defer db.mu.Unlock()
	if db.closed {
		return 0
	}
	pages, _, _ := db.conn.Status(sqlite3.DBSTATUS_CACHE_MISS, false) // fails only for an unknown counter
	return pages
}

// Close closes the database. Transactions after it fail with Internal.
func (db *DB) Close() error {
	db.mu.Lock()
	defer db.mu.Unlock()
	if db.closed {
		return nil
	}
	db.closed = true
	if db.rest != nil {
		db.rest.Stop()
	}
	if db.empty != nil {
		db.empty.Stop()
	}
	defer db.mark.close()
	if db.emptying && !db.migrated && db.Damage() == nil { // it has been written, and is not about to be put back
		db.keepReserve()
	}
	for _, s := range db.stmts {
		s.Close()
	}
	if db.bare && db.Damage() == nil {
		_ = keepSpare(db.conn, db.path+spareEnding, db.mark.key) // retried at the next Close
	}
	if err := db.conn.Close(); err != nil {
		return classify("close store", err)
	}
	return nil
}

// SetHook installs f for crash tests. It is called at the points "commit" and "committed" of a transaction,
// and its error aborts the transaction. At "committed" the error is returned, but nothing is rolled back.
func (db *DB) SetHook(f func(point string) error) {
	db.mu.Lock()
	defer db.mu.Unlock()
	db.hook = f
}

// Tx is a transaction. It records the first error of its statements, which Err, Update and View return, so a
// sequence of statements needs only one check.
type Tx struct {
	db       *DB
	err      error
	erased   bool // it has deleted messages
	ended    bool
	wrote    bool     // it has committed a change
	onCommit []func() // see OnCommit
}

// Ended reports whether the call of Update or View has returned, and with it the store's lock.
func (tx *Tx) Ended() bool { return tx.ended }

// Wrote reports whether the transaction has committed a change.
func (tx *Tx) Wrote() bool { return tx.wrote }

// OnCommit registers f to run once an update has committed, before any other transaction begins. f must not block
// or use the store.
func (tx *Tx) OnCommit(f func()) { tx.onCommit = append(tx.onCommit, f) }

// Update runs f in a transaction. When it returns nil, that transaction and all earlier ones are on disk,
// even if f wrote nothing.
func (db *DB) Update(f func(*Tx) error) error { return db.update(powerCut, f) }

// UpdateLazy runs f in a transaction that survives a process crash, and a power loss once a later Update has
// returned. A power loss never keeps a later transaction without an earlier one.
func (db *DB) UpdateLazy(f func(*Tx) error) error { return db.update(processDeath, f) }

// durability is what a transaction survives, as a value of SQLite's pragma synchronous.
type durability string

const (
	powerCut     durability = "full"
	processDeath durability = "normal"
)

func (db *DB) update(survives durability, f func(*Tx) error) (err error) {
	db.mu.Lock()
	defer db.mu.Unlock()
	if err := db.usable(); err != nil {
		return err
	}
	if survives != db.survives {
		if err := db.conn.Exec("PRAGMA synchronous=" + string(survives)); err != nil {
			return db.fail(err)
		}
		db.survives = survives
	}
	tx := &Tx{db: db}
	defer func() { tx.ended = true }()
	tx.Exec("BEGIN IMMEDIATE")
	if tx.err != nil {
		return tx.err
	}
	done := false
	defer func() { // even if f panics
		if !done {
			db.conn.Exec("ROLLBACK")
		}
	}()
	before := db.conn.TotalChanges()
	if err := f(tx); err != nil {
		return err
	}
	if tx.err != nil {
		return tx.err
	}
	if tx.erased {
		MetaUnpurged.Add(tx, 1)
	}
	// SQLite syncs nothing for a transaction that writes nothing.
	wrote := db.conn.TotalChanges() != before || db.behind && survives == powerCut
	if wrote {
		metaCommits.Set(tx, db.least.commits+1)
	}
	if err := db.point("commit"); err != nil {
		return err
	}
	tx.Exec("COMMIT")
	if tx.err != nil {
		return tx.err
	}
	done = true
	if wrote {
		tx.wrote = true
		db.committed(survives)
		db.emptyLogLater()
	}
	if tx.erased {
		db.erased.Fire()
	}
	if err := db.point("committed"); err != nil {
		return err
	}
	for _, f := range tx.onCommit {
		f()
	}
	return nil
}

// committed raises the mark.
func (db *DB) committed(survives durability) {
	db.least.commits++
	db.behind = survives != powerCut
	if !db.behind {
		db.least.durable = db.least.commits
	}
	db.mark.save(db.least)
}

func (db *DB) point(name string) error {
	if db.hook == nil {
		return nil
	}
	return db.hook(name)
}

// View runs f, which must only read.
func (db *DB) View(f func(*Tx) error) error {
	db.mu.Lock()
	defer db.mu.Unlock()
	if err := db.usable(); err != nil {
		return err
	}
	tx := &Tx{db: db}
	defer func() { tx.ended = true }()
	tx.Exec("BEGIN")
	if tx.err != nil { // otherwise each statement would run in its own transaction
		return tx.err
	}
	defer (&Tx{db: db}).Exec("ROLLBACK")
	if err := f(tx); err != nil {
		return err
	}
	return tx.err
}

// Err returns the first error of this transaction's statements.
func (tx *Tx) Err() error { return tx.err }

func (tx *Tx) prepare(sql string, args []any) *sqlite3.Stmt {
	if tx.err != nil {
		return nil
	}
	s := tx.db.stmts[sql]
	if s == nil {
		var err error
		if s, _, err = tx.db.conn.PrepareFlags(sql, sqlite3.PREPARE_PERSISTENT); err != nil {
			tx.err = tx.db.fail(err)
			return nil
		}
		tx.db.stmts[sql] = s
	}
	for i, a := range args {
		if err := bind(s, i+1, a); err != nil {
			tx.err = tx.db.fail(err)
			return nil
		}
	}
	return s
}

// Exec runs one statement and returns how many rows it changed.
func (tx *Tx) Exec(sql string, args ...any) int64 {
	s := tx.prepare(sql, args)
	if s == nil {
		return 0
	}
	if err := s.Exec(); err != nil {
		tx.err = tx.db.fail(err)
		return 0
	}
	return tx.db.conn.Changes()
}

// Query runs one statement and calls row for each of its rows until it returns false.
func (tx *Tx) Query(sql string, args []any, row func(*sqlite3.Stmt) bool) {
	s := tx.prepare(sql, args)
	if s == nil {
		return
	}
	defer func() { // even if row panics: the statement is used again
		err := s.Err()
		if rerr := s.Reset(); err == nil {
			err = rerr
		}
		if err != nil {
			tx.err = tx.db.fail(err)
		}
	}()
	for s.Step() && row(s) {
	}
}

// timeOf returns the time in a column, 0 for NULL.
func timeOf(s *sqlite3.Stmt, column int) unixms.Time { return unixms.Time(s.ColumnInt64(column)) }

func bind(s *sqlite3.Stmt, i int, a any) error {
	switch a := a.(type) {
	case nil:
		return s.BindNull(i)
	case bool:
		return s.BindBool(i, a)
	case int:
		return s.BindInt(i, a)
	case int64:
		return s.BindInt64(i, a)
	case string:
		return s.BindText(i, a)
	case []byte:
		return s.BindBlob(i, a)
	}
	switch v := reflect.ValueOf(a); { // named integer types
	case v.CanUint():
		return s.BindInt64(i, int64(v.Uint()))
	case v.CanInt():
		return s.BindInt64(i, v.Int())
	}
	return fault.New(fault.Internal, "bind", "type %T", a)
}
