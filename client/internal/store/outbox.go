package store

import (
	"github.com/ncruces/go-sqlite3"

	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// DeliveryKind determines the contents and destination of a delivery.
type DeliveryKind uint8

// The kinds of deliveries. The values are stored on disk; 5 and 7 are unused.
const (
	DeliveryMessage  DeliveryKind = 1 // Body is a message to the peer's inbox
	DeliveryCopy     DeliveryKind = 2 // Body is a copy of a sent message for own devices
	DeliveryReceipt  DeliveryKind = 3 // Body is a receipt to the peer's inbox
	DeliveryAnnounce DeliveryKind = 4 // the device's next key for own devices, only in Sealed
	DeliveryFetched  DeliveryKind = 6 // how far the device has fetched (SentAt), for own devices
	// Body is a draft for own devices; Message is derived from its conversation
	DeliveryDraft DeliveryKind = 8
	// Body is a message to the peer, a group; Certs is the generation that Sealed was made for
	DeliveryGroup     DeliveryKind = 9
	DeliveryGroupCopy DeliveryKind = 11 // Body is a handover or a key request for own devices
	// Body is the hash of the message's envelope, which the group's nodes are to delete
	DeliveryErase DeliveryKind = 10
	// no body: resend the undelivered messages that the peer's mailbox lacks
	DeliveryRecheck DeliveryKind = 12
	DeliveryJournal DeliveryKind = 13 // Body is a journal entry for own devices
	DeliveryCall    DeliveryKind = 14 // Body is the row of a call for own devices
	DeliverySummary DeliveryKind = 15 // Body is a summary of the conversations for own devices
	// Body is the ID of a message to show on own devices while it is still queued
	DeliveryQueued DeliveryKind = 16
)

// Held is the due time of a delivery that waits for another one.
const Held unixms.Time = 1 << 62

// acked plus the time of the acknowledgement is the due time of a delivery that one storage node has
// acknowledged. It is kept until a second replica confirms it, and all other queries skip it.
const acked = Held + 1

// unacked selects the deliveries that no storage node has acknowledged: due is at most Held. SQLite uses a
// partial index only if the query repeats the index's condition literally.
const unacked = "due <= 4611686018427387904"

// Delivery is one row of the outbox.
type Delivery struct {
	ID       int64
	Kind     DeliveryKind
	Peer     ident.PeerKey // account or group
	Message  ident.MessageID
	SentAt   unixms.Time
	Body     []byte
	Sealed   []byte           // nil: not encrypted yet
	Certs    uint64           // head of the certificate log that Sealed was made for
	SenderG  ident.Generation // the own generation that authenticates Sealed, if that is mail for an inbox
	Due      unixms.Time
	Attempts int          // that failed; -1: none did, but it was sent in a batch
	AckedBy  ident.NodeID // the storage node that acknowledged it last, or see NoteReceipt; zero: nobody did
	Audience Audience     // of a text to a group: the accounts that it was last encrypted for
}

// AddDelivery appends l to the outbox and sets its ID.
func (tx *Tx) AddDelivery(l *Delivery) {
	var sealed any
	if l.Sealed != nil {
		sealed = l.Sealed
	}
	if l.Body == nil {
		l.Body = []byte{}
	}
	tx.Exec("INSERT INTO outbox (kind, peer, message, sent_at, body, sealed, certs, due, sender_g, audience) "+
		"VALUES (?,?,?,?,?,?,?,?,?,?)",
		int(l.Kind), l.Peer[:], l.Message[:], l.SentAt, l.Body, sealed, l.Certs, l.Due, l.SenderG, int64(l.Audience))
	l.ID = tx.db.conn.LastInsertRowID()
}

// deliveryColumns are those of a Delivery. The column leg is its ID.
const deliveryColumns = "leg, kind, peer, message, sent_at, body, sealed, certs, due, attempts, acked_by, sender_g, audience"

func scanDelivery(s *sqlite3.Stmt) (l Delivery) {
	l.ID, l.Kind = s.ColumnInt64(0), DeliveryKind(s.ColumnInt(1))
	copy(l.Peer[:], s.ColumnRawBlob(2))
	copy(l.Message[:], s.ColumnRawBlob(3))
	l.SentAt, l.Body = timeOf(s, 4), s.ColumnBlob(5, nil)
	if s.ColumnType(6) != sqlite3.NULL {
		l.Sealed = s.ColumnBlob(6, nil)
	}
	l.Certs, l.Due, l.Attempts = uint64(s.ColumnInt64(7)), timeOf(s, 8), s.ColumnInt(9)
	copy(l.AckedBy[:], s.ColumnRawBlob(10))
	l.SenderG = ident.Generation(s.ColumnInt64(11))
	l.Audience = Audience(s.ColumnInt64(12))
	return l
}

// NextDelivery returns the oldest delivery to peer that is due at now. If none is, at is when the next one
// will be (0: never).
func (tx *Tx) NextDelivery(peer ident.PeerKey, now unixms.Time) (l Delivery, ok bool, at unixms.Time) {
	tx.Query("SELECT "+deliveryColumns+" FROM outbox WHERE peer = ? AND "+unacked+" AND due <= ? "+
		"ORDER BY leg LIMIT 1", []any{peer[:], now}, func(s *sqlite3.Stmt) bool {
		l, ok = scanDelivery(s), true
		return false
	})
	if ok || tx.err != nil {
		return l, ok, 0
	}
	tx.Query("SELECT min(due) FROM outbox WHERE peer = ? AND "+unacked+" AND due < ?", []any{peer[:], Held},
		func(s *sqlite3.Stmt) bool {
			at = timeOf(s, 0)
			return false
		})
	return l, false, at
}

// DeliveriesAfter returns up to n deliveries after l to the same peer that are due at now, oldest first.
func (tx *Tx) DeliveriesAfter(l Delivery, now unixms.Time, n int) (out []Delivery) {
	tx.Query("SELECT "+deliveryColumns+" FROM outbox WHERE peer = ? AND leg > ? AND "+unacked+" AND due <= ? "+
		"ORDER BY leg LIMIT ?", []any{l.Peer[:], l.ID, now, n}, func(s *sqlite3.Stmt) bool {
		out = append(out, scanDelivery(s))
		return true
	})
	return out
}

// DeliveryPeers returns the accounts and groups that deliveries go to.
func (tx *Tx) DeliveryPeers() (out []ident.PeerKey) {
	tx.Query("SELECT DISTINCT peer FROM outbox WHERE "+unacked, nil, func(s *sqlite3.Stmt) bool {
		out = append(out, ident.PeerKey(s.ColumnRawBlob(0)))
		return true
	})
	return out
}

// HasDelivery reports whether delivery id is still unacknowledged.
func (tx *Tx) HasDelivery(id int64) (ok bool) {
	tx.Query("SELECT 1 FROM outbox WHERE leg = ? AND "+unacked, []any{id}, func(*sqlite3.Stmt) bool {
		ok = true
		return false
	})
	return ok
}

// DeliveryPending reports whether a message to a peer has not been acknowledged yet.
func (tx *Tx) DeliveryPending(peer ident.PeerKey, message ident.MessageID) (waits bool) {
	tx.Query("SELECT 1 FROM outbox WHERE peer = ? AND message = ? AND "+unacked,
		[]any{peer[:], message[:]}, func(*sqlite3.Stmt) bool {
			waits = true
			return false
		})
	return waits
}

// SealDelivery stores the ciphertext that every retry of a delivery sends. nil makes it be encrypted again.
func (tx *Tx) SealDelivery(id int64, sealed []byte, certs uint64) {
	var b any
	if sealed != nil {
		b = sealed
	}
	tx.Exec("UPDATE outbox SET sealed = ?, certs = ? WHERE leg = ?", b, certs, id)
}

// SealMail is SealDelivery for mail to an inbox.
func (tx *Tx) SealMail(l *Delivery) {
	tx.Exec("UPDATE outbox SET sealed = ?, certs = ?, sender_g = ? WHERE leg = ?", l.Sealed, l.Certs, l.SenderG, l.ID)
}

// DelayDelivery makes a delivery due at an instant and counts an attempt.
func (tx *Tx) DelayDelivery(id int64, due unixms.Time) {
	tx.Exec("UPDATE outbox SET due = ?, attempts = max(attempts, 0) + 1 WHERE leg = ?", due, id)
}

// NoteBatched records that a delivery is sent in a batch, for which only the first counts an attempt.
func (tx *Tx) NoteBatched(id int64) {
	tx.Exec("UPDATE outbox SET attempts = -1 WHERE leg = ? AND attempts = 0", id)
}

// HurryDeliveries brings a message's scheduled deliveries forward to due.
func (tx *Tx) HurryDeliveries(message ident.MessageID, due unixms.Time) {
	tx.Exec("UPDATE outbox SET due = ? WHERE message = ? AND due > ? AND due < ?", due, message[:], due, Held)
}

// HurryPeer makes the postponed deliveries to a mailbox due.
func (tx *Tx) HurryPeer(peer ident.PeerKey, due unixms.Time) {
	tx.Exec("UPDATE outbox SET due = ? WHERE "+postponed, due, peer[:], due, Held)
}

// HasPostponed reports whether a delivery to a mailbox waits for another attempt after now.
func (tx *Tx) HasPostponed(peer ident.PeerKey, now unixms.Time) (has bool) {
	tx.Query("SELECT 1 FROM outbox WHERE "+postponed+" LIMIT 1", []any{peer[:], now, Held}, func(*sqlite3.Stmt) bool {
		has = true
		return false
	})
	return has
}

const postponed = "peer = ? AND attempts > 0 AND due > ? AND due < ?"

// ReleaseDeliveries gives the held deliveries of kind that belong to message a due time.
func (tx *Tx) ReleaseDeliveries(message ident.MessageID, kind DeliveryKind, due unixms.Time) (released bool) {
	return tx.Exec("UPDATE outbox SET due = ? WHERE message = ? AND kind = ? AND due = ?", due, message[:],
		int(kind), Held) > 0
}

// HeldAgain reports whether a held delivery of message was stored before, so that its recipients may have it.
func (tx *Tx) HeldAgain(message ident.MessageID) (again bool) {
	tx.Query("SELECT "+deliveryColumns+" FROM outbox WHERE message = ? AND due = ?", []any{message[:], Held},
		func(s *sqlite3.Stmt) bool {
			again = !scanDelivery(s).AckedBy.IsZero()
			return !again
		})
	return again
}

// DropHeld removes the held deliveries that belong to message, and reports whether there were any.
func (tx *Tx) DropHeld(message ident.MessageID) bool {
	return tx.Exec("DELETE FROM outbox WHERE message = ? AND due = ?", message[:], Held) > 0
}

// DeliveriesTo returns the pending deliveries of a kind to peer, oldest first.
func (tx *Tx) DeliveriesTo(peer ident.PeerKey, kind DeliveryKind) (out []Delivery) {
	tx.Query("SELECT "+deliveryColumns+" FROM outbox WHERE peer = ? AND kind = ? AND "+unacked+" AND due < ? "+
		"ORDER BY leg", []any{peer[:], int(kind), Held}, func(s *sqlite3.Stmt) bool {
		out = append(out, scanDelivery(s))
		return true
	})
	return out
}

// OpenDeliveries returns the newest deliveries of a kind to peer that were not sealed yet: their bodies may still
// change.
func (tx *Tx) OpenDeliveries(peer ident.PeerKey, kind DeliveryKind) (out []Delivery) {
	tx.Query("SELECT "+deliveryColumns+" FROM outbox WHERE peer = ? AND "+unacked+" AND due < ? "+
		"AND kind = ? AND sealed IS NULL ORDER BY leg DESC LIMIT 4", []any{peer[:], Held, int(kind)},
		func(s *sqlite3.Stmt) bool {
			out = append(out, scanDelivery(s))
			return true
		})
	return out
}

// SetDeliveryBody replaces the body of an open delivery.
func (tx *Tx) SetDeliveryBody(id int64, body []byte) {
	tx.Exec("UPDATE outbox SET body = ? WHERE leg = ?", body, id)
}

// DeliveryBody returns the body of a delivery, or nil if it no longer exists.
func (tx *Tx) DeliveryBody(id int64) (body []byte) {
	tx.Query("SELECT body FROM outbox WHERE leg = ?", []any{id}, func(s *sqlite3.Stmt) bool {
		body = s.ColumnBlob(0, nil)
		return false
	})
	return body
}

// DeliverySealed returns the bytes that a delivery sent last.
func (tx *Tx) DeliverySealed(id int64) (sealed []byte) {
	tx.Query("SELECT sealed FROM outbox WHERE leg = ?", []any{id}, func(s *sqlite3.Stmt) bool {
		sealed = s.ColumnBlob(0, nil)
		return false
	})
	return sealed
}

// AckDelivery records that storage node by acknowledged a delivery at a time.
func (tx *Tx) AckDelivery(id int64, by ident.NodeID, at unixms.Time) {
	tx.Exec("UPDATE outbox SET due = ?, acked_by = ? WHERE leg = ?", acked+at, by[:], id)
}

// AckedDeliveries returns up to n of the oldest deliveries acknowledged by time upTo. at is the
// acknowledgement time of the first remaining one, or 0 if there is none.
func (tx *Tx) AckedDeliveries(upTo unixms.Time, n int) (deliveries []Delivery, at unixms.Time) {
	tx.Query("SELECT "+deliveryColumns+" FROM outbox WHERE "+isAcked+" ORDER BY due LIMIT ?", []any{n + 1},
		func(s *sqlite3.Stmt) bool {
			l := scanDelivery(s)
			if l.Due -= acked; l.Due > upTo || len(deliveries) == n {
				at = l.Due
				return false
			}
			deliveries = append(deliveries, l)
			return true
		})
	return deliveries, at
}

// ResendDelivery makes an acknowledged delivery due again. It keeps AckedBy.
func (tx *Tx) ResendDelivery(id int64, due unixms.Time) {
	tx.Exec("UPDATE outbox SET due = ? WHERE leg = ?", due, id)
}

// NoteReceipt records the recipient's key as the acknowledger of a message that no node has acknowledged yet. The
// delivery stays due, because only a node's acknowledgement gives the message its path.
func (tx *Tx) NoteReceipt(message ident.MessageID) {
	tx.Exec("UPDATE outbox SET acked_by = substr(peer, 2) WHERE message = ? AND kind = ? AND acked_by IS NULL",
		message[:], int(DeliveryMessage))
}

// NeverAcked reports whether a delivery exists and neither a node nor its recipient has acknowledged it.
func (tx *Tx) NeverAcked(id int64) (never bool) {
	tx.Query("SELECT 1 FROM outbox WHERE leg = ? AND acked_by IS NULL", []any{id}, func(*sqlite3.Stmt) bool {
		never = true
		return false
	})
	return never
}

// DropDelivered removes the acknowledged delivery of a message that its recipient has.
func (tx *Tx) DropDelivered(message ident.MessageID) {
	tx.Exec("DELETE FROM outbox WHERE message = ? AND kind = ? AND due >= ?", message[:],
		int(DeliveryMessage), acked)
}

// DropDelivery removes a delivery.
func (tx *Tx) DropDelivery(id int64) { tx.Exec("DELETE FROM outbox WHERE leg = ?", id) }

// CountDeliveries returns how many deliveries are due before an instant.
func (tx *Tx) CountDeliveries(due unixms.Time) (n int) {
	tx.Query("SELECT count(*) FROM outbox WHERE "+unacked+" AND due <= ?", []any{due},
		func(s *sqlite3.Stmt) bool {
			n = s.ColumnInt(0)
			return false
		})
	return n
}

// CountDeliveriesTo is CountDeliveries for one mailbox.
func (tx *Tx) CountDeliveriesTo(peer ident.PeerKey, due unixms.Time) (n int) {
	tx.Query("SELECT count(*) FROM outbox WHERE peer = ? AND "+unacked+" AND due <= ?", []any{peer[:], due},
		func(s *sqlite3.Stmt) bool {
			n = s.ColumnInt(0)
			return false
		})
	return n
}

// CountHeldCopies returns how many copies for the account's devices wait for a message to a mailbox.
func (tx *Tx) CountHeldCopies(peer ident.PeerKey) (n int) {
	tx.Query("SELECT count(*) FROM outbox WHERE kind = ? AND due = ? AND message IN (SELECT message FROM outbox WHERE peer = ? AND "+
		unacked+")", []any{int(DeliveryCopy), Held, peer[:]}, func(s *sqlite3.Stmt) bool {
		n = s.ColumnInt(0)
		return false
	})
	return n
}

// CountUnsent returns how many of an account's messages have a delivery to their conversation that no node has
// acknowledged.
func (tx *Tx) CountUnsent(me ident.AccountID) (n int) {
	tx.Query("SELECT count(*) FROM messages WHERE sender = ? AND state = ? AND id IN "+
		"(SELECT message FROM outbox WHERE "+unacked+" AND kind IN (?, ?))",
		[]any{me[:], int(StateQueued), int(DeliveryMessage), int(DeliveryGroup)}, func(s *sqlite3.Stmt) bool {
			n = s.ColumnInt(0)
			return false
		})
	return n
}
