package store

import (
	"encoding/hex"

	"github.com/ncruces/go-sqlite3"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// UnverifiedMessage is mail that says who sent it and cannot be proven yet. It is in no conversation.
type UnverifiedMessage struct {
	Seq        envelope.Seq // in the own mailbox
	Sender     ident.AccountID
	Text       string // "": it says nothing that could be shown
	SentAt     unixms.Time
	ReceivedAt unixms.Time
	Envelope   []byte // to be opened again; nil: its key is erased, so nothing can prove it any more
}

// How many claims are kept in one account's name, and in all. Past that the oldest go, those in the name of
// strangers first. A device that was away may get more than a hundred from a friend at once.
const (
	maxUnverifiedPerSender = 1000
	maxUnverified          = 2000
)

// AddUnverified keeps a claim, in place of another with its number: a storage node may have made that one up.
func (tx *Tx) AddUnverified(c UnverifiedMessage) {
	tx.Exec("INSERT OR REPLACE INTO claims (seq, sender, text, sent_at, received_at, envelope) "+
		"VALUES (?,?,?,?,?,?)", c.Seq, c.Sender[:], c.Text, c.SentAt, c.ReceivedAt, null(c.Envelope))
	tx.Exec("DELETE FROM claims WHERE sender = ? AND seq <= (SELECT seq FROM claims WHERE sender = ? "+
		"ORDER BY seq DESC LIMIT 1 OFFSET ?)", c.Sender[:], c.Sender[:], maxUnverifiedPerSender)
	var n int
	tx.Query("SELECT count(*) FROM claims", nil, func(s *sqlite3.Stmt) bool {
		n = s.ColumnInt(0)
		return false
	})
	if n > maxUnverified {
		tx.Exec("DELETE FROM claims WHERE seq IN (SELECT seq FROM claims LEFT JOIN peers ON account = sender "+
			"ORDER BY coalesce(approved OR named, 0), seq LIMIT ?)", n-maxUnverified)
	}
}

// UnverifiedFrom returns what is kept in an account's name and can still be opened, oldest first.
func (tx *Tx) UnverifiedFrom(sender ident.AccountID) (out []UnverifiedMessage) {
	tx.Query("SELECT seq, text, sent_at, received_at, envelope FROM claims WHERE sender = ? "+
		"AND envelope IS NOT NULL ORDER BY seq", []any{sender[:]}, func(s *sqlite3.Stmt) bool {
		out = append(out, UnverifiedMessage{Seq: envelope.Seq(s.ColumnInt64(0)), Sender: sender,
			Text:   s.ColumnText(1),
			SentAt: timeOf(s, 2), ReceivedAt: timeOf(s, 3), Envelope: s.ColumnBlob(4, nil)})
		return true
	})
	return out
}

// UnverifiedSenders returns the approved or named accounts in whose name something is kept that can still be
// opened.
func (tx *Tx) UnverifiedSenders() (out []ident.AccountID) {
	tx.Query("SELECT DISTINCT sender FROM claims JOIN peers ON account = sender WHERE envelope IS NOT NULL "+
		"AND (approved = 1 OR named = 1)", nil, func(s *sqlite3.Stmt) bool {
		out = append(out, ident.AccountID(s.ColumnRawBlob(0)))
		return true
	})
	return out
}

// HasUnverified reports whether a text is kept in an account's name.
func (tx *Tx) HasUnverified(sender ident.AccountID) (has bool) {
	tx.Query("SELECT 1 FROM claims WHERE sender = ? AND text <> '' LIMIT 1", []any{sender[:]},
		func(*sqlite3.Stmt) bool {
			has = true
			return false
		})
	return has
}

// UnverifiedRow is what claims say in one account's name.
type UnverifiedRow struct {
	Count int
	Last  UnverifiedMessage // without its envelope
}

// UnverifiedRows returns a row for every account in whose name a text is kept.
func (tx *Tx) UnverifiedRows() (out []UnverifiedRow) {
	// The columns beside max() are those of its row.
	tx.Query("SELECT count(*), max(seq), sender, text, sent_at, received_at FROM claims WHERE text <> '' "+
		"GROUP BY sender", nil, func(s *sqlite3.Stmt) bool {
		out = append(out, UnverifiedRow{Count: s.ColumnInt(0),
			Last: UnverifiedMessage{Seq: envelope.Seq(s.ColumnInt64(1)),
				Sender: ident.AccountID(s.ColumnRawBlob(2)), Text: s.ColumnText(3), SentAt: timeOf(s, 4),
				ReceivedAt: timeOf(s, 5)}})
		return true
	})
	return out
}

// DropUnverified forgets a claim.
func (tx *Tx) DropUnverified(seq envelope.Seq) { tx.Exec("DELETE FROM claims WHERE seq = ?", seq) }

// ForgetUnverified drops the claims that came before an instant.
func (tx *Tx) ForgetUnverified(before unixms.Time) {
	tx.Exec("DELETE FROM claims WHERE received_at < ?", before)
}

// DropUnverifiedEnvelope keeps of a claim only what it says: it cannot be opened again.
func (tx *Tx) DropUnverifiedEnvelope(seq envelope.Seq) {
	tx.Exec("DELETE FROM claims WHERE seq = ? AND text = ''", seq)
	tx.Exec("UPDATE claims SET envelope = NULL WHERE seq = ?", seq)
}

// HideUnverified takes what is kept in an account's name out of sight, and reports whether there was a text.
// What is proven later is there all the same, as on other devices.
func (tx *Tx) HideUnverified(sender ident.AccountID) bool {
	shown := tx.Exec("UPDATE claims SET text = '' WHERE sender = ? AND text <> ''", sender[:]) > 0
	tx.Exec("DELETE FROM claims WHERE sender = ? AND envelope IS NULL", sender[:])
	return shown
}

// clearUnverified forgets what is kept in the name of the account that a conversation is with, up to a
// sequence number.
func (tx *Tx) clearUnverified(conversation string, seq envelope.Seq) {
	if sender, err := hex.DecodeString(conversation); err == nil {
		tx.Exec("DELETE FROM claims WHERE sender = ? AND seq <= ?", sender, seq)
	}
}
