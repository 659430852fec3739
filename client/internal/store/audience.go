package store

import (
	"bytes"
	"maps"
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

// NarrowAudience returns the part of a that may also read another message to the group. That is all of it if this device has
// yet to store that message, and none if it does not know its readers.
func (tx *Tx) NarrowAudience(a Audience, message ident.MessageID) Audience {
	var other Audience
	tx.Query("SELECT audience FROM undelivered WHERE message = ?1 UNION ALL "+
		"SELECT iif(acked_by IS NULL, ?2, audience) FROM outbox WHERE message = ?1 AND kind = ?3",
		[]any{message[:], int64(a), int(DeliveryGroup)}, func(s *sqlite3.Stmt) bool {
			other = Audience(s.ColumnInt64(0))
			return false
		})
	return tx.commonAudience(a, slices.Collect(maps.Keys(tx.accountsOf(other))))
}

// commonAudience returns those of the accounts that are in a.
func (tx *Tx) commonAudience(a Audience, accounts []ident.AccountID) Audience {
	has := tx.accountsOf(a)
	common := slices.DeleteFunc(slices.Clone(accounts), func(id ident.AccountID) bool { return !has[id] })
	if len(common) == 0 {
		return 0
	}
	return tx.AudienceOf(common)
}

// LimitAudience removes all but the given accounts from the audience of a stored message.
func (tx *Tx) LimitAudience(message ident.MessageID, accounts []ident.AccountID) {
	for _, table := range []string{"undelivered", "outbox"} {
		var a Audience
		tx.Query("SELECT audience FROM "+table+" WHERE message = ? AND audience != 0", []any{message[:]}, func(s *sqlite3.Stmt) bool {
			a = Audience(s.ColumnInt64(0))
			return false
		})
		if a != 0 {
			tx.Exec("UPDATE "+table+" SET audience = ? WHERE message = ? AND audience != 0",
				int64(tx.commonAudience(a, accounts)), message[:])
		}
	}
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
