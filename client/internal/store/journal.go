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

// maxProposals is how many proposals of a mailbox are kept.
const maxProposals = 8

// ProposeJournal adds an entry whose place in the log is not known yet, and ignores e.Index. Proposals have
// negative numbers, and Journal omits them.
func (tx *Tx) ProposeJournal(e JournalEntry) {
	const newest = "(SELECT min(0, coalesce(min(n), 0)) FROM journal WHERE mailbox = ?1)"
	tx.Exec("INSERT INTO journal (mailbox, n, at, signer, requests) VALUES (?1, "+newest+" - 1, ?2, ?3, ?4)",
		e.Mailbox[:], e.At, append([]byte{}, e.Signer...), e.Requests)
	tx.Exec("DELETE FROM journal WHERE mailbox = ?1 AND n < 0 AND n >= "+newest+" + ?2", e.Mailbox[:], maxProposals)
}

// ConfirmJournal makes the proposal that contains body, if there is one, the entry at index.
func (tx *Tx) ConfirmJournal(m ident.MailboxID, index uint64, body []byte) {
	tx.Exec("UPDATE OR REPLACE journal SET n = ? WHERE mailbox = ? AND n < 0 AND instr(requests, ?) > 0",
		index, m[:], body)
}

// DropProposals deletes the proposals of a mailbox.
func (tx *Tx) DropProposals(m ident.MailboxID) {
	tx.Exec("DELETE FROM journal WHERE mailbox = ? AND n < 0", m[:])
}

// Journal returns the entries of a mailbox in the order of its log.
func (tx *Tx) Journal(m ident.MailboxID) (out []JournalEntry) {
	tx.Query("SELECT n, at, signer, requests FROM journal WHERE mailbox = ? AND n >= 0 ORDER BY n", []any{m[:]},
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
