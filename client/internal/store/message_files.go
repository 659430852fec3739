package store

import (
	"encoding/hex"
	"encoding/json"

	"github.com/ncruces/go-sqlite3"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// messageFiles lists the files of all messages, and is the download queue. Triggers maintain it, so a file is queued
// in the transaction that stores its message and leaves with it. Whether a file is on the device is not recorded: the
// directory tells. Salvage does not copy the list.
//
// released_files has the names of the files that have lost a message, until the purge has looked at them.
const messageFiles = `
CREATE TABLE message_files (
  seq INTEGER NOT NULL, reference BLOB NOT NULL, name BLOB NOT NULL, size INTEGER NOT NULL,
  keep INTEGER NOT NULL, stored_at INTEGER NOT NULL, conversation TEXT NOT NULL, sender BLOB NOT NULL,
  due INTEGER DEFAULT 0, -- of the next attempt to download it; NULL: it is not queued
  attempts INTEGER NOT NULL DEFAULT 0, freed INTEGER NOT NULL DEFAULT 0,
  PRIMARY KEY (seq, reference)
) WITHOUT ROWID;
CREATE INDEX message_files_by_name ON message_files (name);
CREATE INDEX message_files_queued ON message_files (size) WHERE due IS NOT NULL;
CREATE TABLE released_files (name BLOB NOT NULL, reference BLOB NOT NULL, PRIMARY KEY (name, reference)) WITHOUT ROWID;
CREATE TRIGGER message_files_insert AFTER INSERT ON messages WHEN ` + newMayHaveFiles + ` BEGIN
  ` + listFiles + ` json_each(files_of(new.body)) WHERE true ON CONFLICT DO NOTHING;
END;
CREATE TRIGGER message_files_update AFTER UPDATE OF body ON messages BEGIN
  DELETE FROM message_files WHERE seq = new.seq
    AND reference NOT IN (SELECT unhex(value ->> 'reference') FROM json_each(files_of(new.body)));
  ` + listFiles + ` json_each(files_of(new.body)) WHERE true ON CONFLICT DO NOTHING;
END;
CREATE TRIGGER message_files_stored AFTER UPDATE OF stored_at ON messages
  WHEN new.stored_at <> old.stored_at AND new.stored_at > 0 BEGIN
  UPDATE message_files SET stored_at = new.stored_at WHERE seq = new.seq;
END;
CREATE TRIGGER message_files_delete AFTER DELETE ON messages BEGIN
  DELETE FROM message_files WHERE seq = old.seq;
END;
CREATE TRIGGER message_files_release AFTER DELETE ON message_files BEGIN
  INSERT INTO released_files VALUES (old.name, old.reference) ON CONFLICT DO NOTHING;
END;
`

// schema30 lists the files of the existing messages.
const schema30 = messageFiles + listFiles + " messages AS new, json_each(files_of(new.body)) WHERE " + newMayHaveFiles +
	" ON CONFLICT DO NOTHING;"

const (
	newMayHaveFiles = "octet_length(new.body) > octet_length(new.text) + 64" // mayHaveFiles

	listFiles = `INSERT INTO message_files (seq, reference, name, size, keep, stored_at, conversation, sender)
    SELECT new.seq, unhex(value ->> 'reference'), unhex(value ->> 'name'), value ->> 'size', value ->> 'keep',
    iif(new.stored_at > 0, new.stored_at, new.sent_at), new.conversation, new.sender FROM`
)

// registerFiles registers the function files_of, which describes the files of an encoded body as a JSON array.
func registerFiles(c *sqlite3.Conn) error {
	return c.CreateFunction("files_of", 1, sqlite3.DETERMINISTIC|sqlite3.INNOCUOUS,
		func(ctx sqlite3.Context, args ...sqlite3.Value) {
			files := []map[string]any{}
			body, _ := content.DecodeBody(args[0].Blob(nil))
			for _, f := range content.Attachments(body) {
				if content.ValidAttachment(f) {
					reference, name := content.ReferenceName(f), content.KeyName(f.GetKey())
					files = append(files, map[string]any{"reference": hex.EncodeToString(reference[:]),
						"name": hex.EncodeToString(name[:]), "size": f.GetSize(), "keep": content.Kept(f).Milliseconds()})
				}
			}
			text, _ := json.Marshal(files) // strings and numbers
			ctx.ResultText(string(text))
		})
}

// FileNames are the two names that a file can have in the profile: see package attachments.
type FileNames struct {
	Reference FileID
	Name      FileID // of its key
}

// MessageFile is one file of one message.
type MessageFile struct {
	FileNames
	Seq          int64
	Size         uint64 // bytes
	StoredAt     unixms.Time
	ExpiresAt    unixms.Time // on the nodes, as its sender says
	Conversation string
	Sender       ident.AccountID
	Due          unixms.Time // of the next attempt to download it
	Attempts     int         // that have failed
}

func (tx *Tx) messageFiles(rest string, args ...any) (out []MessageFile) {
	tx.Query("SELECT reference, name, seq, size, stored_at, stored_at + keep, conversation, sender, due, attempts "+
		"FROM message_files "+rest, args, func(s *sqlite3.Stmt) bool {
		f := MessageFile{Seq: s.ColumnInt64(2), Size: uint64(s.ColumnInt64(3)), StoredAt: timeOf(s, 4),
			ExpiresAt: timeOf(s, 5), Conversation: s.ColumnText(6), Due: timeOf(s, 8), Attempts: s.ColumnInt(9)}
		copy(f.Reference[:], s.ColumnRawBlob(0))
		copy(f.Name[:], s.ColumnRawBlob(1))
		copy(f.Sender[:], s.ColumnRawBlob(7))
		out = append(out, f)
		return true
	})
	return out
}

// KeptFiles returns the files of all messages, newest first, except those that the user has freed.
func (tx *Tx) KeptFiles() []MessageFile { return tx.messageFiles("WHERE freed = 0 ORDER BY seq DESC") }

// KeptFilesNamed is KeptFiles for the files with one key.
func (tx *Tx) KeptFilesNamed(name FileID) []MessageFile {
	return tx.messageFiles("WHERE name = ? AND freed = 0", name[:])
}

// QueuedFiles returns the files of at most size bytes that await their download, except those of requests.
func (tx *Tx) QueuedFiles(size int64) []MessageFile {
	return tx.messageFiles("INDEXED BY message_files_queued WHERE due IS NOT NULL AND size <= ? AND seq NOT IN "+
		"(SELECT seq FROM messages INDEXED BY messages_of_strangers WHERE request = 1)", size)
}

// Dequeue takes a file off the download queue, for all of its messages.
func (tx *Tx) Dequeue(f FileNames) {
	tx.Exec("UPDATE message_files SET due = NULL WHERE name = ? AND reference = ? AND due IS NOT NULL", f.Name[:],
		f.Reference[:])
}

// PostponeFile records a failed download of a queued file, and when to try again.
func (tx *Tx) PostponeFile(f FileNames, due unixms.Time) {
	tx.Exec("UPDATE message_files SET due = ?, attempts = attempts + 1 WHERE name = ? AND reference = ? "+
		"AND due IS NOT NULL", due, f.Name[:], f.Reference[:])
}

// FreeFile records that the user does not want one message's file on this device, and releases it.
func (tx *Tx) FreeFile(f MessageFile) {
	tx.erased = true // so that the purge removes it after a crash
	tx.Exec("UPDATE message_files SET freed = 1, due = NULL WHERE seq = ? AND reference = ?", f.Seq, f.Reference[:])
	tx.Exec("INSERT OR IGNORE INTO released_files VALUES (?, ?)", f.Name[:], f.Reference[:])
}

// IsFreed reports whether the user has freed a file for every message that has its key.
func (tx *Tx) IsFreed(name FileID) (freed bool) {
	tx.Query("SELECT min(freed) FROM message_files WHERE name = ?", []any{name[:]}, func(s *sqlite3.Stmt) bool {
		freed = s.ColumnBool(0)
		return false
	})
	return freed
}

// KeepFile undoes FreeFile for the files with a key, unless a message keeps them already. It does not queue them.
func (tx *Tx) KeepFile(name FileID) {
	if tx.IsFreed(name) {
		tx.Exec("UPDATE message_files SET freed = 0 WHERE name = ?", name[:])
	}
}

// ReleasedFiles returns the files that were freed or have lost a message since ForgetReleased.
func (tx *Tx) ReleasedFiles() (out []FileNames) {
	tx.Query("SELECT reference, name FROM released_files", nil, func(s *sqlite3.Stmt) bool {
		out = append(out, FileNames{FileID(s.ColumnRawBlob(0)), FileID(s.ColumnRawBlob(1))})
		return true
	})
	return out
}

// ForgetReleased removes a file from the result of ReleasedFiles.
func (tx *Tx) ForgetReleased(f FileNames) {
	tx.Exec("DELETE FROM released_files WHERE name = ? AND reference = ?", f.Name[:], f.Reference[:])
}

// UnsentWithFiles returns the seqs of a conversation's own messages with files that are queued or have failed.
func (tx *Tx) UnsentWithFiles(conversation string, me ident.AccountID) map[int64]bool {
	unsent := map[int64]bool{}
	tx.Query("SELECT seq FROM messages WHERE seq IN (SELECT seq FROM message_files WHERE conversation = ? "+
		"AND sender = ? AND freed = 0) AND state IN (?, ?)", []any{conversation, me[:], StateQueued, StateFailed},
		func(s *sqlite3.Stmt) bool {
			unsent[s.ColumnInt64(0)] = true
			return true
		})
	return unsent
}

// Size returns the bytes of the database's pages.
func (tx *Tx) Size() (bytes int64) {
	tx.Query("PRAGMA page_count", nil, func(s *sqlite3.Stmt) bool {
		bytes = s.ColumnInt64(0) * pageSize
		return false
	})
	return bytes
}
