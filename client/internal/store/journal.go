package store

import (
	"github.com/ncruces/go-sqlite3"

	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// JournalEntry holds the requests that append one certificate or group commit to a mailbox's log.
type JournalEntry struct {
	Mailbox  ident.MailboxID
	Index    uint64 // the generation of the certificate, or the index of the commit
	At       unixms.Time
	Signer   []byte // the secret key that signs the requests; empty: they carry a permit
	Requests []byte
}

// PutJournal adds an entry, or replaces the one with the same mailbox and index.
func (tx *Tx) PutJournal(e JournalEntry) {
	tx.Exec("INSERT OR REPLACE INTO journal (mailbox, n, at, signer, requests) VALUES (?,?,?,?,?)",
		e.Mailbox[:], e.Index, e.At, append([]byte{}, e.Signer...), e.Requests)
}

// Journal returns the entries of a mailbox in the order of its log.
func (tx *Tx) Journal(m ident.MailboxID) (out []JournalEntry) {
	tx.Query("SELECT n, at, signer, requests FROM journal WHERE mailbox = ? ORDER BY n", []any{m[:]},
		func(s *sqlite3.Stmt) bool {
			out = append(out, JournalEntry{Mailbox: m, Index: uint64(s.ColumnInt64(0)), At: timeOf(s, 1),
				Signer: s.ColumnBlob(2, nil), Requests: s.ColumnBlob(3, nil)})
			return true
		})
	return out
}

// JournalMailboxes returns the mailboxes that have entries.
func (tx *Tx) JournalMailboxes() (out []ident.MailboxID) {
	tx.Query("SELECT DISTINCT mailbox FROM journal", nil, func(s *sqlite3.Stmt) bool {
		out = append(out, ident.MailboxID(s.ColumnRawBlob(0)))
		return true
	})
	return out
}

// PruneJournal deletes the entries made before an instant.
func (tx *Tx) PruneJournal(before unixms.Time) { tx.Exec("DELETE FROM journal WHERE at < ?", before) }
