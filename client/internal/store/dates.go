package store

import (
	"github.com/ncruces/go-sqlite3"

	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// This file corrects the dates that a clock which was ahead has given.

// OwnMessagesAfter returns the account's messages that are dated after a time, oldest first.
func (tx *Tx) OwnMessagesAfter(t unixms.Time) (out []Message) {
	tx.Query("SELECT "+messageColumns+" FROM messages INDEXED BY messages_placed "+
		"WHERE placed > ? AND mine = 1 AND notice = 0 ORDER BY placed, mailbox_seq, id", []any{t}, func(s *sqlite3.Stmt) bool {
		out = append(out, scanMessage(s))
		return true
	})
	return out
}

// LastStoredAfter returns the latest time at which a node stored one of a conversation's messages that are placed after t, or 0.
// A node cannot postdate it beyond the message's arrival.
func (tx *Tx) LastStoredAfter(conversation string, t unixms.Time) (at unixms.Time) {
	tx.Query("SELECT coalesce(max(min(stored_at, received_at)), 0) FROM messages INDEXED BY messages_placed_in "+
		"WHERE conversation = ? AND placed > ? AND notice = 0", []any{conversation, t}, func(s *sqlite3.Stmt) bool {
		at = timeOf(s, 0)
		return false
	})
	return at
}

// CapTimerStarts makes the after-read timers of a conversation start by a time, and reports whether any started later.
func (tx *Tx) CapTimerStarts(conversation string, by unixms.Time) bool {
	return tx.Exec("UPDATE messages INDEXED BY messages_that_expire SET expires_at = ?2 + 1000 * expire_after "+
		"WHERE expires_at > 0 AND conversation = ?1 AND mine = 0 AND expire_after > 0 AND expires_at > ?2 + 1000 * expire_after",
		conversation, by) > 0
}

// RedateMessage gives an own message another date.
func (tx *Tx) RedateMessage(m *Message, to unixms.Time) {
	tx.Exec("UPDATE messages SET sent_at = ?1, received_at = min(received_at, ?1), stored_at = min(stored_at, ?1) WHERE seq = ?2",
		to, m.Seq)
}

// ChangesQueuedAfter returns the stamps after a time of what waits to be sent to a peer or to the account's devices, oldest first.
func (tx *Tx) ChangesQueuedAfter(t unixms.Time) (out []Stamp) {
	tx.Query("SELECT DISTINCT sent_at, message FROM outbox WHERE sent_at > ? AND kind IN (?, ?, ?) AND "+unacked+" ORDER BY sent_at",
		[]any{t, int(DeliveryMessage), int(DeliveryGroup), int(DeliveryCopy)}, func(s *sqlite3.Stmt) bool {
			stamp := Stamp{At: timeOf(s, 0)}
			copy(stamp.Change[:], s.ColumnRawBlob(1))
			out = append(out, stamp)
			return true
		})
	return out
}

// RedateChange gives the edits, deletions, pins and reactions with a stamp another date.
func (tx *Tx) RedateChange(s Stamp, to unixms.Time) {
	for _, table := range []string{"changes", "reactions"} {
		tx.Exec("UPDATE "+table+" SET at = ? WHERE at = ? AND change = ?", to, s.At, s.Change[:])
	}
}

// DeliveriesDated returns the unacknowledged deliveries of a message or a change that have a date.
func (tx *Tx) DeliveriesDated(id ident.MessageID, date unixms.Time) (out []Delivery) {
	tx.Query("SELECT "+deliveryColumns+" FROM outbox WHERE message = ? AND sent_at = ? AND "+unacked, []any{id[:], date},
		func(s *sqlite3.Stmt) bool {
			out = append(out, scanDelivery(s))
			return true
		})
	return out
}

// RedateDelivery gives a delivery another date, with which it is sealed again.
func (tx *Tx) RedateDelivery(id int64, to unixms.Time) {
	tx.Exec("UPDATE outbox SET sent_at = ?, sealed = NULL WHERE leg = ?", to, id)
}

// CapDrafts gives the drafts that were changed after limit another date.
func (tx *Tx) CapDrafts(limit, to unixms.Time) {
	tx.Exec("UPDATE drafts SET changed_at = ? WHERE changed_at > ?", to, limit)
}

// HurryDatedAfter brings the deliveries that are dated after a time forward to due, and reports whether any was later. Held
// ones stay.
func (tx *Tx) HurryDatedAfter(t, due unixms.Time) bool {
	return tx.Exec("UPDATE outbox SET due = ?1 WHERE sent_at > ?2 AND due > max(?1, ?2) AND due < ?3", due, t, Held) > 0
}
