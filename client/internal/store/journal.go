package store

import (
	"math"

	"github.com/ncruces/go-sqlite3"
	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/envelope"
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

// schema26 moves the proposals, which had negative numbers in the journal, to a table of their own.
const schema26 = `
CREATE TABLE proposals (
  n INTEGER PRIMARY KEY, mailbox BLOB NOT NULL, hash BLOB NOT NULL, at INTEGER NOT NULL, signer BLOB,
  requests BLOB NOT NULL
);
INSERT INTO proposals (mailbox, hash, at, signer, requests)
  SELECT mailbox, commit_hash(requests), at, signer, requests FROM journal WHERE n < 0 ORDER BY n DESC;
DELETE FROM journal WHERE n < 0;
`

// registerJournal registers the function that schema26 needs.
func registerJournal(c *sqlite3.Conn) error {
	return c.CreateFunction("commit_hash", 1, sqlite3.DETERMINISTIC, func(ctx sqlite3.Context, args ...sqlite3.Value) {
		hash := JournalEntry{Requests: args[0].Blob(nil)}.commitHash()
		ctx.ResultBlob(hash[:])
	})
}

// Decode parses e.Requests. There must be some, all to the same mailbox.
func (e JournalEntry) Decode() (requests []*envelope.Request, ok bool) {
	for s := cryptobyte.String(e.Requests); !s.Empty(); {
		var raw cryptobyte.String
		if !s.ReadUint24LengthPrefixed(&raw) {
			return nil, false
		}
		r, err := envelope.DecodeRequest(raw)
		if err != nil || len(requests) > 0 && r.Mailbox != requests[0].Mailbox {
			return nil, false
		}
		requests = append(requests, r)
	}
	return requests, len(requests) > 0
}

// commitHash returns the hash of the group commit that e stores, or zero if there is none.
func (e JournalEntry) commitHash() (hash [32]byte) {
	requests, _ := e.Decode()
	for _, r := range requests {
		for _, op := range r.Ops {
			if put, ok := op.(envelope.Store); ok && put.Namespace == envelope.GroupLog {
				return envelope.CommitHash(put.Body)
			}
		}
	}
	return hash
}

// maxProposals is how many proposals of a mailbox are kept.
const maxProposals = 8

// ProposeJournal stores an entry whose group commit is not known to be in the log, and ignores e.Index.
func (tx *Tx) ProposeJournal(e JournalEntry) {
	hash := e.commitHash()
	tx.Exec("INSERT INTO proposals (mailbox, hash, at, signer, requests) VALUES (?,?,?,?,?)",
		e.Mailbox[:], hash[:], e.At, append([]byte{}, e.Signer...), e.Requests)
	tx.Exec("DELETE FROM proposals WHERE n IN "+
		"(SELECT n FROM proposals WHERE mailbox = ? ORDER BY n DESC LIMIT -1 OFFSET ?)", e.Mailbox[:], maxProposals)
}

// ConfirmJournal makes the proposal of a commit, if there is one, the entry at index.
func (tx *Tx) ConfirmJournal(m ident.MailboxID, index uint64, commit []byte) {
	hash := envelope.CommitHash(commit)
	tx.Exec("INSERT OR REPLACE INTO journal (mailbox, n, at, signer, requests) "+
		"SELECT mailbox, ?, at, signer, requests FROM proposals WHERE mailbox = ? AND hash = ?", index, m[:], hash[:])
	tx.Exec("DELETE FROM proposals WHERE mailbox = ? AND hash = ?", m[:], hash[:])
}

// DropProposals deletes the proposals of a mailbox.
func (tx *Tx) DropProposals(m ident.MailboxID) {
	tx.Exec("DELETE FROM proposals WHERE mailbox = ?", m[:])
}

// Journal returns the entries of a mailbox in the order of its log.
func (tx *Tx) Journal(m ident.MailboxID) []JournalEntry {
	return tx.journalRange(m, 0, math.MaxInt64)
}

// JournalEntry returns one entry of a mailbox, or false if there is none at index.
func (tx *Tx) JournalEntry(m ident.MailboxID, index uint64) (JournalEntry, bool) {
	found := tx.journalRange(m, int64(index), int64(index))
	if len(found) == 0 {
		return JournalEntry{}, false
	}
	return found[0], true
}

func (tx *Tx) journalRange(m ident.MailboxID, first, last int64) (out []JournalEntry) {
	tx.Query("SELECT n, at, signer, requests FROM journal WHERE mailbox = ? AND n BETWEEN ? AND ? ORDER BY n",
		[]any{m[:], first, last},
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

// DropJournalEntry deletes one entry of a mailbox.
func (tx *Tx) DropJournalEntry(m ident.MailboxID, index uint64) {
	tx.Exec("DELETE FROM journal WHERE mailbox = ? AND n = ?", m[:], index)
}

// PruneJournal deletes the entries and proposals made before an instant, except the entries of one mailbox.
func (tx *Tx) PruneJournal(before unixms.Time, except ident.MailboxID) {
	tx.Exec("DELETE FROM journal WHERE at < ? AND mailbox != ?", before, except[:])
	tx.Exec("DELETE FROM proposals WHERE at < ?", before)
}

// TruncateJournal deletes the entries of a mailbox after an index.
func (tx *Tx) TruncateJournal(m ident.MailboxID, index uint64) {
	tx.Exec("DELETE FROM journal WHERE mailbox = ? AND n > ?", m[:], index)
}
