package store

import (
	"github.com/ncruces/go-sqlite3"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// HistoryOut is an outgoing history transfer.
type HistoryOut struct {
	Device   ident.DeviceID // the recipient; of a repair, the transfer ID
	Manifest []byte
	Stage    int   // counts up; HistoryDone: everything is stored
	Messages int   // number of messages stored so far
	Files    int64 // bytes of files stored so far
}

// HistoryDone is the last stage of a history, in both directions.
const HistoryDone = 100

// AddHistoryOut stores a plan, replacing any earlier one for the same device.
func (tx *Tx) AddHistoryOut(device ident.DeviceID, manifest []byte, chunks [][]Ref) {
	tx.DropHistoryOut(device)
	tx.Exec("INSERT INTO history_out (device, manifest, stage) VALUES (?,?,0)", device[:], manifest)
	for n, refs := range chunks {
		tx.setChunk(device, n, refs)
	}
}

func (tx *Tx) setChunk(device ident.DeviceID, n int, refs []Ref) {
	messages, files := 0, 0
	for _, r := range refs {
		switch r.Kind {
		case RefMessage:
			messages++
		case RefFile:
			files += r.Size
		}
	}
	b := encodeRefs(refs)
	if b == nil {
		b = []byte{}
	}
	tx.Exec("INSERT INTO history_chunks (device, n, refs, messages, files) VALUES (?,?,?,?,?) "+
		"ON CONFLICT (device, n) DO UPDATE SET refs = excluded.refs, messages = excluded.messages",
		device[:], n, b, messages, files)
}

// SpillChunk keeps only the first refs in a chunk and moves the rest into a new one at the end.
func (tx *Tx) SpillChunk(device ident.DeviceID, n int, keep, rest []Ref) {
	tx.setChunk(device, n, keep)
	next := 0
	tx.Query("SELECT max(n) + 1 FROM history_chunks WHERE device = ?", []any{device[:]},
		func(s *sqlite3.Stmt) bool {
			next = s.ColumnInt(0)
			return false
		})
	tx.setChunk(device, next, rest)
}

// HistoriesOut returns all outgoing transfers, including completed ones.
func (tx *Tx) HistoriesOut() (out []HistoryOut) {
	tx.Query("SELECT o.device, manifest, stage, coalesce(sum(messages), 0), coalesce(sum(files), 0) "+
		"FROM history_out o LEFT JOIN history_chunks c ON c.device = o.device AND sent = 1 "+
		"GROUP BY o.device", nil,
		func(s *sqlite3.Stmt) bool {
			h := HistoryOut{Manifest: s.ColumnBlob(1, nil), Stage: s.ColumnInt(2), Messages: s.ColumnInt(3),
				Files: s.ColumnInt64(4)}
			copy(h.Device[:], s.ColumnRawBlob(0))
			out = append(out, h)
			return true
		})
	return out
}

// SetHistoryOut sets a transfer's stage. At HistoryDone it deletes the plan but keeps the counts.
func (tx *Tx) SetHistoryOut(device ident.DeviceID, stage int) {
	tx.Exec("UPDATE history_out SET stage = ? WHERE device = ?", stage, device[:])
	if stage == HistoryDone {
		tx.Exec("UPDATE history_chunks SET refs = x'' WHERE device = ?", device[:])
	}
}

// DropHistoryOut deletes an outgoing transfer.
func (tx *Tx) DropHistoryOut(device ident.DeviceID) {
	tx.Exec("DELETE FROM history_out WHERE device = ?", device[:])
	tx.Exec("DELETE FROM history_chunks WHERE device = ?", device[:])
}

// UnsentChunks returns the numbers of the chunks that are not stored, in order, and how many there are in
// all.
func (tx *Tx) UnsentChunks(device ident.DeviceID) (unsent []int, all int) {
	tx.Query("SELECT n, sent FROM history_chunks WHERE device = ? ORDER BY n", []any{device[:]},
		func(s *sqlite3.Stmt) bool {
			all++
			if s.ColumnInt(1) == 0 {
				unsent = append(unsent, s.ColumnInt(0))
			}
			return true
		})
	return unsent, all
}

// Chunk returns the refs of a chunk.
func (tx *Tx) Chunk(device ident.DeviceID, n int) (refs []Ref, err error) {
	tx.Query("SELECT refs FROM history_chunks WHERE device = ? AND n = ?", []any{device[:], n},
		func(s *sqlite3.Stmt) bool {
			refs, err = decodeRefs(s.ColumnBlob(0, nil))
			return false
		})
	return refs, err
}

// ChunkSent records that a chunk is stored.
func (tx *Tx) ChunkSent(device ident.DeviceID, n int) {
	tx.Exec("UPDATE history_chunks SET sent = 1 WHERE device = ? AND n = ?", device[:], n)
}

// HistoryIn is an incoming history transfer.
type HistoryIn struct {
	Transfer [16]byte
	Manifest []byte
	ToldAt   unixms.Time // when the nodes stored the offer
	Stage    int
	Cursor   envelope.Seq // sequence number in the one-time mailbox up to which chunks are applied
	Floor    int64        // the local seq for the sender's largest; 0: not started
	Messages int          // received so far
	Have     []byte       // one bit per chunk, least significant first
	Chunks   int          // total number; 0: not known yet
	Files    int64        // bytes of files received so far
}

// AddHistoryIn stores a manifest and reports whether it is new.
func (tx *Tx) AddHistoryIn(transfer [16]byte, manifest []byte, at unixms.Time) bool {
	return tx.Exec("INSERT INTO history_in (transfer, manifest, told_at) VALUES (?,?,?) "+
		"ON CONFLICT DO NOTHING", transfer[:], manifest, at) == 1
}

// HistoriesIn returns all incoming transfers, including completed ones, oldest first.
func (tx *Tx) HistoriesIn() (out []HistoryIn) {
	tx.Query("SELECT transfer, manifest, stage, cursor, floor, messages, have, chunks, files, told_at "+
		"FROM history_in ORDER BY told_at, transfer", nil, func(s *sqlite3.Stmt) bool {
		h := HistoryIn{Manifest: s.ColumnBlob(1, nil), Stage: s.ColumnInt(2),
			Cursor: envelope.Seq(s.ColumnInt64(3)), Floor: s.ColumnInt64(4),
			Messages: s.ColumnInt(5), Have: s.ColumnBlob(6, nil), Chunks: s.ColumnInt(7),
			Files: s.ColumnInt64(8), ToldAt: timeOf(s, 9)}
		copy(h.Transfer[:], s.ColumnRawBlob(0))
		out = append(out, h)
		return true
	})
	return out
}

// SaveHistoryIn updates the mutable fields of a transfer.
func (tx *Tx) SaveHistoryIn(h *HistoryIn) {
	have := h.Have
	if have == nil {
		have = []byte{}
	}
	tx.Exec("UPDATE history_in SET stage = ?, cursor = ?, floor = ?, messages = ?, have = ?, chunks = ?, "+
		"files = ? WHERE transfer = ?",
		h.Stage, h.Cursor, h.Floor, h.Messages, have, h.Chunks, h.Files, h.Transfer[:])
}

// DropHistoryIn deletes an incoming transfer.
func (tx *Tx) DropHistoryIn(transfer [16]byte) {
	tx.Exec("DELETE FROM history_in WHERE transfer = ?", transfer[:])
}

// HistoryFloor returns a seq below that of every existing and future message.
func (tx *Tx) HistoryFloor() (floor int64) {
	tx.Query("SELECT coalesce((SELECT min(seq) - 1 FROM messages), (SELECT seq FROM sqlite_sequence "+
		"WHERE name = 'messages'))", nil, func(s *sqlite3.Stmt) bool {
		floor = s.ColumnInt64(0)
		return false
	})
	return floor
}

// InsertHistory inserts m with its Seq. It returns false, and changes nothing, if sender and ID are known.
func (tx *Tx) InsertHistory(m *Message) bool {
	if m.Seq <= 0 {
		tx.fail(fault.New(fault.Corrupt, "insert history", "order of message %s is out of range",
			m.ID.Short()))
		return false
	}
	var reply any
	if m.ReplyTo != nil {
		reply = m.ReplyTo[:]
		m.Body = content.WithoutExcerpt(m.Body)
	}
	if m.Body == nil {
		m.Body = []byte{}
	}
	n := tx.Exec("INSERT INTO messages (seq, id, sender, conversation, mine, request, unverified, text, "+
		"body, sent_at, received_at, edited, deleted, reply_to, handed_out, state, stored_at, "+
		"delivered_at, read_at, mailbox_seq, expires_at, expire_after, notice, mentioned, cause) VALUES "+
		"(?,?,?,?,?,?,?,?,?,?,?,?,?,?,1,?,?,?,?,?,?,?,?,?,?) ON CONFLICT DO NOTHING",
		m.Seq, m.ID[:], m.Sender[:], m.Conversation, m.Mine, m.Request, m.Unverified, m.Text, m.Body,
		m.SentAt, m.ReceivedAt, m.Edited, m.Deleted, reply,
		int(m.State), m.StoredAt, m.DeliveredAt, m.ReadAt, m.MailboxSeq, m.ExpiresAt, m.ExpireAfter, m.Notice,
		m.Mentioned, m.Cause)
	return n > 0
}

// MessageAt returns the message with a seq.
func (tx *Tx) MessageAt(seq int64) (m Message, ok bool) {
	tx.Query("SELECT "+messageColumns+" FROM messages WHERE seq = ?", []any{seq}, func(s *sqlite3.Stmt) bool {
		m, ok = scanMessage(s), true
		return false
	})
	return m, ok
}

// AllReactions returns the newest change of every emoji on a message, including removed ones.
func (tx *Tx) AllReactions(message ident.MessageID, author ident.AccountID) (out []Reaction) {
	tx.Query("SELECT sender, emoji, conversation, at, change, removed FROM reactions WHERE message = ? "+
		"AND author = ?", []any{message[:], author[:]},
		func(s *sqlite3.Stmt) bool {
			out = append(out, Reaction{Message: message, Author: author,
				Sender: ident.AccountID(s.ColumnRawBlob(0)), Emoji: s.ColumnText(1),
				Conversation: s.ColumnText(2),
				Stamp:        Stamp{At: timeOf(s, 3), Change: ident.MessageID(s.ColumnRawBlob(4))},
				Removed:      s.ColumnBool(5)})
			return true
		})
	return out
}

func (tx *Tx) fail(err error) {
	if tx.err == nil {
		tx.err = err
	}
}
