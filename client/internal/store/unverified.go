package store

import (
	"encoding/hex"

	"github.com/ncruces/go-sqlite3"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// UnverifiedMessage is mail whose claimed sender cannot be verified yet. It belongs to no conversation.
type UnverifiedMessage struct {
	Seq        envelope.Seq // in the own mailbox
	Sender     ident.AccountID
	ID         ident.MessageID
	Text       string // "": it has no text to show
	SentAt     unixms.Time
	ReceivedAt unixms.Time
	ExpiresAt  unixms.Time // 0: it has no running timer
	Envelope   []byte      // nil: it is late, so it can never be verified
	Kept       []byte      // see account.Trial.Keep; nil while the day key verifies it
}

// schema33 lets unverified messages outlast their day keys, and disappear.
const schema33 = `
ALTER TABLE claims ADD COLUMN kept BLOB;
ALTER TABLE claims ADD COLUMN expires_at INTEGER NOT NULL DEFAULT 0;
CREATE INDEX claims_expiring ON claims (expires_at) WHERE expires_at > 0;
`

// Limits on unverified messages, per claimed sender and in total. The oldest are evicted, strangers' first. A
// device that was offline may get more than a hundred from one contact at once.
const (
	maxUnverifiedPerSender = 1000
	maxUnverified          = 2000
)

// AddUnverified stores c, replacing any message with its sequence number, which a node may have fabricated.
func (tx *Tx) AddUnverified(c UnverifiedMessage) {
	tx.Exec("INSERT OR REPLACE INTO claims (seq, sender, text, sent_at, received_at, envelope, id, expires_at) "+
		"VALUES (?,?,?,?,?,?,?,?)", c.Seq, c.Sender[:], c.Text, c.SentAt, c.ReceivedAt, null(c.Envelope), c.ID[:], c.ExpiresAt)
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

// verifiable returns the messages that can still be verified and meet a condition, which may end in an order and a limit.
func (tx *Tx) verifiable(condition string, args ...any) (out []UnverifiedMessage) {
	tx.Query("SELECT seq, sender, text, sent_at, received_at, envelope, kept FROM claims WHERE envelope IS NOT NULL AND "+condition,
		args, func(s *sqlite3.Stmt) bool {
			out = append(out, UnverifiedMessage{Seq: envelope.Seq(s.ColumnInt64(0)), Sender: ident.AccountID(s.ColumnRawBlob(1)),
				Text: s.ColumnText(2), SentAt: timeOf(s, 3), ReceivedAt: timeOf(s, 4), Envelope: s.ColumnBlob(5, nil),
				Kept: s.ColumnBlob(6, nil)})
			return true
		})
	return out
}

// UnverifiedFrom returns a claimed sender's messages that can still be verified, oldest first.
func (tx *Tx) UnverifiedFrom(sender ident.AccountID) []UnverifiedMessage {
	return tx.verifiable("sender = ? ORDER BY seq", sender[:])
}

// HasVerifiable reports whether UnverifiedFrom would return any message.
func (tx *Tx) HasVerifiable(sender ident.AccountID) bool {
	return len(tx.verifiable("sender = ? LIMIT 1", sender[:])) > 0
}

// UnverifiedOfStrangers returns the newest messages that can still be verified, except those of UnverifiedSenders.
func (tx *Tx) UnverifiedOfStrangers(limit int) []UnverifiedMessage {
	return tx.verifiable("NOT EXISTS (SELECT 1 FROM peers WHERE account = sender AND (approved = 1 OR named = 1)) "+
		"ORDER BY seq DESC LIMIT ?", limit)
}

// UnverifiedNotKept returns the first messages after a sequence number that only their day keys can verify.
func (tx *Tx) UnverifiedNotKept(after envelope.Seq, limit int) []UnverifiedMessage {
	return tx.verifiable("kept IS NULL AND seq > ? ORDER BY seq LIMIT ?", after, limit)
}

// KeepUnverified sets the field Kept of a message.
func (tx *Tx) KeepUnverified(seq envelope.Seq, kept []byte) {
	tx.Exec("UPDATE claims SET kept = ? WHERE seq = ?", null(kept), seq)
}

// ExpireUnverified deletes the unverified messages whose timers have ended, and returns their claimed senders.
func (tx *Tx) ExpireUnverified(now unixms.Time) (senders []ident.AccountID) {
	const expired = "FROM claims INDEXED BY claims_expiring WHERE expires_at > 0 AND expires_at <= ?"
	tx.Query("SELECT DISTINCT sender "+expired, []any{now}, func(s *sqlite3.Stmt) bool {
		senders = append(senders, ident.AccountID(s.ColumnRawBlob(0)))
		return true
	})
	if len(senders) > 0 {
		tx.Exec("DELETE "+expired, now)
	}
	return senders
}

// UnverifiedSenders returns the approved or named accounts with messages that can still be verified.
func (tx *Tx) UnverifiedSenders() (out []ident.AccountID) {
	tx.Query("SELECT DISTINCT sender FROM claims JOIN peers ON account = sender WHERE envelope IS NOT NULL "+
		"AND (approved = 1 OR named = 1)", nil, func(s *sqlite3.Stmt) bool {
		out = append(out, ident.AccountID(s.ColumnRawBlob(0)))
		return true
	})
	return out
}

// HasUnverified reports whether a claimed sender has an unverified message with a text.
func (tx *Tx) HasUnverified(sender ident.AccountID) (has bool) {
	tx.Query("SELECT 1 FROM claims WHERE sender = ? AND text <> '' LIMIT 1", []any{sender[:]},
		func(*sqlite3.Stmt) bool {
			has = true
			return false
		})
	return has
}

// UnverifiedRow summarizes the unverified messages of one claimed sender.
type UnverifiedRow struct {
	Count int
	Last  UnverifiedMessage // without its envelope
}

// UnverifiedRows returns a row for each claimed sender that has an unverified message with a text.
func (tx *Tx) UnverifiedRows() (out []UnverifiedRow) {
	// SQLite takes the other columns from the row that max() selects.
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

// DropUnverified deletes an unverified message.
func (tx *Tx) DropUnverified(seq envelope.Seq) { tx.Exec("DELETE FROM claims WHERE seq = ?", seq) }

// HasUnverifiedCopy reports whether a message is held as unverified.
func (tx *Tx) HasUnverifiedCopy(sender ident.AccountID, id ident.MessageID) (has bool) {
	tx.Query("SELECT 1 FROM claims WHERE sender = ? AND id = ?", []any{sender[:], id[:]}, func(*sqlite3.Stmt) bool {
		has = true
		return false
	})
	return has
}

// DropUnverifiedCopies deletes the unverified copies of a message.
func (tx *Tx) DropUnverifiedCopies(sender ident.AccountID, id ident.MessageID) bool {
	return tx.Exec("DELETE FROM claims WHERE sender = ? AND id = ?", sender[:], id[:]) > 0
}

// UnverifiedTexts returns a claimed sender's messages that have a text, oldest first and without their envelopes.
func (tx *Tx) UnverifiedTexts(sender ident.AccountID) (out []UnverifiedMessage) {
	tx.Query("SELECT text, sent_at, received_at, id FROM claims WHERE sender = ? AND text <> '' ORDER BY seq",
		[]any{sender[:]}, func(s *sqlite3.Stmt) bool {
			m := UnverifiedMessage{Sender: sender, Text: s.ColumnText(0), SentAt: timeOf(s, 1), ReceivedAt: timeOf(s, 2)}
			copy(m.ID[:], s.ColumnRawBlob(3))
			out = append(out, m)
			return true
		})
	return out
}

// NewestRequest returns when the newest message of an account's request was stored, or 0.
func (tx *Tx) NewestRequest(sender ident.AccountID) (at unixms.Time) {
	tx.Query("SELECT coalesce(max(stored_at), 0) FROM messages WHERE conversation = ? AND request = 1",
		[]any{sender.String()}, func(s *sqlite3.Stmt) bool {
			at = timeOf(s, 0)
			return false
		})
	return at
}

// MarkUnverified marks and returns the direct messages of a sender that were stored after one time and by another. It
// includes earlier ones that are edited, because the time of storing of an edit is not kept.
func (tx *Tx) MarkUnverified(sender ident.AccountID, after, by unixms.Time) (marked []Message) {
	tx.Query("SELECT "+messageColumns+" FROM messages WHERE conversation = ? AND mine = 0 AND deleted = 0 "+
		"AND unverified = 0 AND (stored_at > ? OR edited = 1) AND stored_at <= ?",
		[]any{sender.String(), after, by}, func(s *sqlite3.Stmt) bool {
			marked = append(marked, scanMessage(s))
			return true
		})
	for i := range marked {
		marked[i].Unverified = true
		tx.SaveMessage(&marked[i])
	}
	return marked
}

// ForgetUnverified deletes the unverified messages received before a time.
func (tx *Tx) ForgetUnverified(before unixms.Time) {
	tx.Exec("DELETE FROM claims WHERE received_at < ?", before)
}

// DropUnverifiedEnvelope keeps only the text of an unverified message that can never be verified.
func (tx *Tx) DropUnverifiedEnvelope(seq envelope.Seq) {
	tx.Exec("DELETE FROM claims WHERE seq = ? AND text = ''", seq)
	tx.Exec("UPDATE claims SET envelope = NULL, kept = NULL WHERE seq = ?", seq)
}

// HideUnverified hides a claimed sender's unverified messages and reports whether any had a text. Those that
// are verified later still appear, as on other devices.
func (tx *Tx) HideUnverified(sender ident.AccountID) bool {
	shown := tx.Exec("UPDATE claims SET text = '' WHERE sender = ? AND text <> ''", sender[:]) > 0
	tx.Exec("DELETE FROM claims WHERE sender = ? AND envelope IS NULL", sender[:])
	return shown
}

// clearUnverified deletes the unverified messages from a conversation's peer up to a sequence number.
func (tx *Tx) clearUnverified(conversation string, seq envelope.Seq) {
	if sender, err := hex.DecodeString(conversation); err == nil {
		tx.Exec("DELETE FROM claims WHERE sender = ? AND seq <= ?", sender, seq)
	}
}
