package store

import (
	"errors"
	"syscall"

	"github.com/ncruces/go-sqlite3"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/safefile"
)

// Damaged returns a channel that is closed once the database is found to be damaged: see Damage.
func (db *DB) Damaged() <-chan struct{} { return db.damaged }

// Damage returns the damage found in the database, or nil. Errors: Corrupt.
func (db *DB) Damage() error {
	select {
	case <-db.damaged:
		return db.damage
	default:
		return nil
	}
}

func (db *DB) usable() error {
	if db.closed {
		return errClosed
	}
	return db.Damage()
}

// fail classifies the error of a statement. After damage it disables the database: reads could be wrong, and
// writes could destroy the remaining data.
func (db *DB) fail(err error) error {
	err = classify("store", err)
	if errors.Is(err, fault.Corrupt) && db.Damage() == nil {
		db.damage = err
		_ = tidy(db.conn, false)
		close(db.damaged)
	}
	return err
}

func classify(op string, err error) error {
	var f *fault.Error
	if err == nil || errors.As(err, &f) {
		return err
	}
	switch {
	case errors.Is(err, sqlite3.IOERR_DATA):
		return fault.New(fault.Corrupt, op, "a page is corrupt (checksum mismatch)")
	case errors.Is(err, sqlite3.NOTADB), errors.Is(err, sqlite3.CORRUPT),
		errors.Is(err, sqlite3.IOERR_BADKEY):
		return fault.New(fault.Corrupt, op, "the file is damaged or encrypted with another key")
	case errors.Is(err, sqlite3.IOERR_CORRUPTFS), errors.Is(err, syscall.EIO):
		return fault.New(fault.Corrupt, op, "the disk returns other data than was written")
	case errors.Is(err, sqlite3.FULL), safefile.IsDiskFull(err):
		return &fault.Error{Kind: fault.Limited, Op: op, Detail: "the disk is full", Cause: syscall.ENOSPC}
	}
	return fault.Wrap(fault.Internal, op, err)
}
