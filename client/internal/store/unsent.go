package store

import (
	"github.com/ncruces/go-sqlite3"

	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// QueuedElsewhere is an own message that is queued on another device of the account.
type QueuedElsewhere struct {
	Message ident.MessageID
	Device  ident.DeviceID // zero: not known
}

// SetQueuedElsewhere records which device has a message in its outbox.
func (tx *Tx) SetQueuedElsewhere(q QueuedElsewhere) {
	tx.Exec("INSERT OR REPLACE INTO queued_elsewhere (message, device) VALUES (?, ?)", q.Message[:], q.Device[:])
}

// QueuedOn returns the device that SetQueuedElsewhere recorded for a message, or zero.
func (tx *Tx) QueuedOn(message ident.MessageID) (device ident.DeviceID) {
	tx.Query("SELECT device FROM queued_elsewhere WHERE message = ?", []any{message[:]},
		func(s *sqlite3.Stmt) bool {
			copy(device[:], s.ColumnRawBlob(0))
			return false
		})
	return device
}

// AllQueuedElsewhere returns what SetQueuedElsewhere recorded.
func (tx *Tx) AllQueuedElsewhere() (all []QueuedElsewhere) {
	tx.Query("SELECT message, device FROM queued_elsewhere", nil, func(s *sqlite3.Stmt) bool {
		var q QueuedElsewhere
		copy(q.Message[:], s.ColumnRawBlob(0))
		copy(q.Device[:], s.ColumnRawBlob(1))
		all = append(all, q)
		return true
	})
	return all
}

// PruneQueuedElsewhere deletes the records of messages that are no longer queued.
func (tx *Tx) PruneQueuedElsewhere() {
	tx.Exec("DELETE FROM queued_elsewhere WHERE NOT EXISTS "+
		"(SELECT 1 FROM messages WHERE id = message AND mine = 1 AND state = ?)", int(StateQueued))
}

// CountQueued returns how many of an account's messages are queued in this device's outbox, including notes to self.
func (tx *Tx) CountQueued(me ident.AccountID) (n int) {
	tx.Query("SELECT count(*) FROM messages WHERE sender = ? AND state = ? AND deleted = 0 AND id IN "+
		"(SELECT message FROM outbox UNION SELECT message FROM sent_file_uses JOIN sent_files USING (file) WHERE stored_at = 0)",
		[]any{me[:], int(StateQueued)},
		func(s *sqlite3.Stmt) bool {
			n = s.ColumnInt(0)
			return false
		})
	return n
}

// Sending reports whether this device has yet to store an own message for its recipients.
func (tx *Tx) Sending(m *Message) (sending bool) {
	kind := DeliveryMessage
	if m.Conversation == m.Sender.String() {
		kind = DeliveryCopy // a note to self has no other delivery
	}
	tx.Query("SELECT 1 FROM outbox WHERE message = ? AND kind IN (?, ?) AND "+unacked,
		[]any{m.ID[:], int(kind), int(DeliveryGroup)}, func(*sqlite3.Stmt) bool {
			sending = true
			return false
		})
	return sending
}

// ReceiptQuery is an expired message whose receipt may have expired too.
type ReceiptQuery struct {
	Message ident.MessageID
	Peer    ident.AccountID
	Due     unixms.Time
	Asked   bool // the query was sent, and its answer is overdue at Due
}

// PutReceiptQuery adds q, or replaces the row of the same message.
func (tx *Tx) PutReceiptQuery(q ReceiptQuery) {
	tx.Exec("INSERT OR REPLACE INTO receipt_queries (message, peer, due, asked) VALUES (?,?,?,?)", q.Message[:],
		q.Peer[:], q.Due, q.Asked)
}

// DropReceiptQuery deletes the row of a message.
func (tx *Tx) DropReceiptQuery(message ident.MessageID) {
	tx.Exec("DELETE FROM receipt_queries WHERE message = ?", message[:])
}

// DueReceiptQueries returns the rows that are due at now.
func (tx *Tx) DueReceiptQueries(now unixms.Time) (due []ReceiptQuery) {
	tx.Query("SELECT message, peer, due, asked FROM receipt_queries WHERE due <= ?", []any{now},
		func(s *sqlite3.Stmt) bool {
			q := ReceiptQuery{Due: timeOf(s, 2), Asked: s.ColumnBool(3)}
			copy(q.Message[:], s.ColumnRawBlob(0))
			copy(q.Peer[:], s.ColumnRawBlob(1))
			due = append(due, q)
			return true
		})
	return due
}
