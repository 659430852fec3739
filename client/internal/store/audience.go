package store

import (
	"bytes"
	"slices"

	"github.com/ncruces/go-sqlite3"

	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// An Audience stands for a set of accounts. Messages with the same readers share one. 0 is the empty set.
type Audience int64

// AudienceOf returns the Audience of the accounts, and stores it if it is new.
func (tx *Tx) AudienceOf(accounts []ident.AccountID) (a Audience) {
	ids := make([][]byte, len(accounts))
	for i := range accounts {
		ids[i] = accounts[i][:]
	}
	slices.SortFunc(ids, bytes.Compare)
	joined := bytes.Join(ids, nil)
	tx.Query("SELECT id FROM audiences WHERE accounts = ? ORDER BY id DESC LIMIT 1", []any{joined}, func(s *sqlite3.Stmt) bool {
		a = Audience(s.ColumnInt64(0))
		return false
	})
	if a != 0 {
		return a
	}
	tx.Exec("INSERT INTO audiences (accounts) VALUES (?)", joined)
	return Audience(tx.db.conn.LastInsertRowID())
}

func (tx *Tx) accountsOf(a Audience) map[ident.AccountID]bool {
	has := map[ident.AccountID]bool{}
	tx.Query("SELECT accounts FROM audiences WHERE id = ?", []any{int64(a)}, func(s *sqlite3.Stmt) bool {
		for id := range slices.Chunk(s.ColumnRawBlob(0), len(ident.AccountID{})) {
			has[ident.AccountID(id)] = true
		}
		return false
	})
	return has
}

// InAudience reports whether a has all of the accounts.
func (tx *Tx) InAudience(a Audience, accounts []ident.AccountID) bool {
	has := tx.accountsOf(a)
	return !slices.ContainsFunc(accounts, func(id ident.AccountID) bool { return !has[id] })
}

// NarrowAudience returns the part of a that may also read an edit. That is all of it if this device has yet to store the edit,
// and none if it does not know its readers.
func (tx *Tx) NarrowAudience(a Audience, edit ident.MessageID) Audience {
	var other Audience
	tx.Query("SELECT audience FROM undelivered WHERE message = ?1 UNION ALL "+
		"SELECT iif(acked_by IS NULL, ?2, audience) FROM outbox WHERE message = ?1 AND kind = ?3 UNION ALL "+
		"SELECT audience FROM edit_audiences WHERE edit = ?1",
		[]any{edit[:], int64(a), int(DeliveryGroup)}, func(s *sqlite3.Stmt) bool {
			other = Audience(s.ColumnInt64(0))
			return false
		})
	var common []ident.AccountID
	readers := tx.accountsOf(other)
	for id := range tx.accountsOf(a) {
		if readers[id] {
			common = append(common, id)
		}
	}
	if len(common) == 0 {
		return 0
	}
	return tx.AudienceOf(common)
}

// SetEditAudience records the audience of an own edit that was read from a group's mailbox at a time.
func (tx *Tx) SetEditAudience(edit ident.MessageID, a Audience, at unixms.Time) {
	tx.Exec("INSERT OR IGNORE INTO edit_audiences (edit, audience, at) VALUES (?, ?, ?)", edit[:], int64(a), at)
}

// Repeats reports whether this device sends a message to a group again if it is lost.
func (tx *Tx) Repeats(message ident.MessageID) (found bool) {
	tx.Query("SELECT 1 FROM undelivered WHERE message = ?1 UNION ALL SELECT 1 FROM outbox WHERE message = ?1 AND kind = ?2",
		[]any{message[:], int(DeliveryGroup)}, func(*sqlite3.Stmt) bool {
			found = true
			return false
		})
	return found
}

// SetAudience records the audience of a delivery.
func (tx *Tx) SetAudience(delivery int64, a Audience) {
	tx.Exec("UPDATE outbox SET audience = ? WHERE leg = ?", int64(a), delivery)
}

// DeliveryAudience returns the audience that a delivery has now.
func (tx *Tx) DeliveryAudience(delivery int64) (a Audience) {
	tx.Query("SELECT audience FROM outbox WHERE leg = ?", []any{delivery}, func(s *sqlite3.Stmt) bool {
		a = Audience(s.ColumnInt64(0))
		return false
	})
	return a
}

// ForgetAudiences deletes the audiences of the edits from before a time, and of the messages that are no longer repeated.
func (tx *Tx) ForgetAudiences(before unixms.Time) {
	tx.Exec("DELETE FROM edit_audiences WHERE at < ?", before)
	tx.Exec("DELETE FROM audiences WHERE id NOT IN " +
		"(SELECT audience FROM outbox UNION SELECT audience FROM undelivered UNION SELECT audience FROM edit_audiences)")
}
