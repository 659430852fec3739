package store

import (
	"github.com/ncruces/go-sqlite3"

	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// FileID identifies an encrypted file in the profile: see package attachments.
type FileID [16]byte

// SentFile is a file that this device has uploaded to one-time mailboxes, or is uploading.
type SentFile struct {
	ID        FileID
	Seed      [32]byte // derives the keys of its mailboxes
	Mailboxes int
	Size      uint64      // bytes
	TTL       uint32      // seconds that nodes keep it; 0: as long as its message
	Stored    int         // number of leading chunks that are stored
	BegunAt   unixms.Time // when the upload started
	StoredAt  unixms.Time // when the upload finished; 0: not yet
}

// AddSentFile adds a file to be uploaded.
func (tx *Tx) AddSentFile(f SentFile) {
	tx.Exec("INSERT INTO sent_files (file, seed, mailboxes, size, ttl) VALUES (?,?,?,?,?)", f.ID[:], f.Seed[:],
		f.Mailboxes, int64(f.Size), int64(f.TTL))
}

// UseSentFile records that an own message refers to a file.
func (tx *Tx) UseSentFile(id FileID, message ident.MessageID) {
	tx.Exec("INSERT OR IGNORE INTO sent_file_uses (file, message) VALUES (?,?)", id[:], message[:])
}

const sentFileColumns = "file, seed, mailboxes, size, ttl, stored, begun_at, stored_at"

func scanSentFile(s *sqlite3.Stmt) (f SentFile) {
	copy(f.ID[:], s.ColumnRawBlob(0))
	copy(f.Seed[:], s.ColumnRawBlob(1))
	f.Mailboxes, f.Size, f.TTL = s.ColumnInt(2), uint64(s.ColumnInt64(3)), uint32(s.ColumnInt64(4))
	f.Stored, f.BegunAt, f.StoredAt = s.ColumnInt(5), timeOf(s, 6), timeOf(s, 7)
	return f
}

// SentFile returns the upload state of a file.
func (tx *Tx) SentFile(id FileID) (f SentFile, ok bool) {
	tx.Query("SELECT "+sentFileColumns+" FROM sent_files WHERE file = ?", []any{id[:]},
		func(s *sqlite3.Stmt) bool {
			f, ok = scanSentFile(s), true
			return false
		})
	return f, ok
}

// SentFiles returns all files that are uploaded or queued for upload.
func (tx *Tx) SentFiles() (out []SentFile) {
	tx.Query("SELECT "+sentFileColumns+" FROM sent_files", nil, func(s *sqlite3.Stmt) bool {
		out = append(out, scanSentFile(s))
		return true
	})
	return out
}

// SentFileUses returns the own messages that refer to a file.
func (tx *Tx) SentFileUses(id FileID) (out []ident.MessageID) {
	tx.Query("SELECT message FROM sent_file_uses WHERE file = ?", []any{id[:]}, func(s *sqlite3.Stmt) bool {
		out = append(out, ident.MessageID(s.ColumnRawBlob(0)))
		return true
	})
	return out
}

// FilesWait reports whether an own message has a file that is not fully uploaded.
func (tx *Tx) FilesWait(message ident.MessageID) (waits bool) {
	tx.Query("SELECT 1 FROM sent_file_uses JOIN sent_files USING (file) WHERE message = ? AND stored_at = 0",
		[]any{message[:]}, func(*sqlite3.Stmt) bool {
			waits = true
			return false
		})
	return waits
}

// CountUploadingNotes returns the number of queued notes to self that wait for a file.
func (tx *Tx) CountUploadingNotes(me ident.AccountID) (n int) {
	var waiting []ident.MessageID
	tx.Query("SELECT DISTINCT message FROM sent_file_uses JOIN sent_files USING (file) WHERE stored_at = 0", nil,
		func(s *sqlite3.Stmt) bool {
			waiting = append(waiting, ident.MessageID(s.ColumnRawBlob(0)))
			return true
		})
	for _, id := range waiting {
		if m, ok := tx.MessageOf(me, id); ok && m.Conversation == me.String() && m.State == StateQueued && !m.Deleted {
			n++
		}
	}
	return n
}

// SaveSentFile stores the progress of an upload.
func (tx *Tx) SaveSentFile(f SentFile) {
	tx.Exec("UPDATE sent_files SET ttl = ?, stored = ?, begun_at = ?, stored_at = ? WHERE file = ?", int64(f.TTL),
		f.Stored, f.BegunAt, f.StoredAt, f.ID[:])
}

// DropSentFile deletes the record of a file that the nodes no longer have.
func (tx *Tx) DropSentFile(id FileID) {
	tx.Exec("DELETE FROM sent_files WHERE file = ?", id[:])
	tx.Exec("DELETE FROM sent_file_uses WHERE file = ?", id[:])
}
