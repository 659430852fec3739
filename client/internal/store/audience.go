package store

import (
	"bytes"
	"slices"

	"github.com/ncruces/go-sqlite3"

	"github.com/starling-swarm/starling/internal/ident"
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

// InAudience reports whether a has all of the accounts.
func (tx *Tx) InAudience(a Audience, accounts []ident.AccountID) bool {
	has := map[string]bool{}
	tx.Query("SELECT accounts FROM audiences WHERE id = ?", []any{int64(a)}, func(s *sqlite3.Stmt) bool {
		for id := range slices.Chunk(s.ColumnRawBlob(0), len(ident.AccountID{})) {
			has[string(id)] = true
		}
		return false
	})
	return !slices.ContainsFunc(accounts, func(id ident.AccountID) bool { return !has[string(id[:])] })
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

// ForgetAudiences deletes the audiences of the messages that are no longer repeated.
func (tx *Tx) ForgetAudiences() {
	tx.Exec("DELETE FROM audiences WHERE id NOT IN (SELECT audience FROM outbox UNION SELECT audience FROM undelivered)")
}
