package store

import (
	"github.com/ncruces/go-sqlite3"

	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// LegKind says what a leg carries and where it goes.
type LegKind uint8

// The kinds; their numbers are on disk. 5 and 7 stand for nothing.
const (
	LegMessage  LegKind = 1 // Body is a message to the peer's inbox
	LegCopy     LegKind = 2 // Body is a copy of a sent message for own devices
	LegReceipt  LegKind = 3 // Body is a receipt to the peer's inbox
	LegAnnounce LegKind = 4 // the device's next key for own devices; Sealed is all of it
	LegFetched  LegKind = 6 // how far the device has fetched (SentAt), for own devices
	LegDraft    LegKind = 8 // Body is a draft for own devices; Message begins with what it belongs to
	// Body is a message to the peer, a group; Certs is the generation that Sealed was made for
	LegGroup     LegKind = 9
	LegGroupCopy LegKind = 11 // Body tells own devices of a group's keys
	// Body is the hash of the message's envelope, which the group's nodes are to delete
	LegErase   LegKind = 10
	LegRecheck LegKind = 12 // no body: resend the undelivered messages that the peer's mailbox lacks
	LegJournal LegKind = 13 // Body is a journal entry for own devices
)

// Held is the due time of a leg that waits for another one.
const Held unixms.Time = 1 << 62

// acked is the due time of legs that a storage node acknowledged, with the instant of that added. They stay
// until another one has what they carry, and are passed over by everything else here.
const acked = Held + 1

// toLeave holds for legs that no storage node has acknowledged: due is at most Held. SQLite uses an index of
// some rows only for a query that has the index's own words.
const toLeave = "due <= 4611686018427387904"

// Leg is one row of the outbox.
type Leg struct {
	ID       int64
	Kind     LegKind
	Peer     ident.PeerKey // account or group
	Message  ident.MessageID
	SentAt   unixms.Time
	Body     []byte
	Sealed   []byte // nil: to be sealed
	Certs    uint64 // head of the certificate log that Sealed was made for
	Due      unixms.Time
	Attempts int
	AckedBy  ident.NodeID // the storage node that acknowledged it last; zero: none did
}

// AddLeg appends l to the outbox and sets its ID.
func (tx *Tx) AddLeg(l *Leg) {
	var sealed any
	if l.Sealed != nil {
		sealed = l.Sealed
	}
	if l.Body == nil {
		l.Body = []byte{}
	}
	tx.Exec("INSERT INTO outbox (kind, peer, message, sent_at, body, sealed, certs, due) "+
		"VALUES (?,?,?,?,?,?,?,?)",
		int(l.Kind), l.Peer[:], l.Message[:], l.SentAt, l.Body, sealed, l.Certs, l.Due)
	l.ID = tx.db.conn.LastInsertRowID()
}

const legColumns = "leg, kind, peer, message, sent_at, body, sealed, certs, due, attempts, acked_by"

func scanLeg(s *sqlite3.Stmt) (l Leg) {
	l.ID, l.Kind = s.ColumnInt64(0), LegKind(s.ColumnInt(1))
	copy(l.Peer[:], s.ColumnRawBlob(2))
	copy(l.Message[:], s.ColumnRawBlob(3))
	l.SentAt, l.Body = timeOf(s, 4), s.ColumnBlob(5, nil)
	if s.ColumnType(6) != sqlite3.NULL {
		l.Sealed = s.ColumnBlob(6, nil)
	}
	l.Certs, l.Due, l.Attempts = uint64(s.ColumnInt64(7)), timeOf(s, 8), s.ColumnInt(9)
	copy(l.AckedBy[:], s.ColumnRawBlob(10))
	return l
}

// NextLeg returns the oldest leg to peer that is due at now. If none is, at is when the next one will be (0:
// never).
func (tx *Tx) NextLeg(peer ident.PeerKey, now unixms.Time) (l Leg, ok bool, at unixms.Time) {
	tx.Query("SELECT "+legColumns+" FROM outbox WHERE peer = ? AND "+toLeave+" AND due <= ? "+
		"ORDER BY leg LIMIT 1", []any{peer[:], now}, func(s *sqlite3.Stmt) bool {
		l, ok = scanLeg(s), true
		return false
	})
	if ok || tx.err != nil {
		return l, ok, 0
	}
	tx.Query("SELECT min(due) FROM outbox WHERE peer = ? AND "+toLeave+" AND due < ?", []any{peer[:], Held},
		func(s *sqlite3.Stmt) bool {
			at = timeOf(s, 0)
			return false
		})
	return l, false, at
}

// LegsBehind returns the legs behind l to the same mailbox that are due at now, oldest first, at most n.
func (tx *Tx) LegsBehind(l Leg, now unixms.Time, n int) (out []Leg) {
	tx.Query("SELECT "+legColumns+" FROM outbox WHERE peer = ? AND leg > ? AND "+toLeave+" AND due <= ? "+
		"ORDER BY leg LIMIT ?", []any{l.Peer[:], l.ID, now, n}, func(s *sqlite3.Stmt) bool {
		out = append(out, scanLeg(s))
		return true
	})
	return out
}

// LegPeers returns the accounts and groups that legs go to.
func (tx *Tx) LegPeers() (out []ident.PeerKey) {
	tx.Query("SELECT DISTINCT peer FROM outbox WHERE "+toLeave, nil, func(s *sqlite3.Stmt) bool {
		out = append(out, ident.PeerKey(s.ColumnRawBlob(0)))
		return true
	})
	return out
}

// HasLeg reports whether leg id still waits.
func (tx *Tx) HasLeg(id int64) (ok bool) {
	tx.Query("SELECT 1 FROM outbox WHERE leg = ? AND "+toLeave, []any{id}, func(*sqlite3.Stmt) bool {
		ok = true
		return false
	})
	return ok
}

// LegWaits reports whether a message to a peer has not been acknowledged yet.
func (tx *Tx) LegWaits(peer ident.PeerKey, message ident.MessageID) (waits bool) {
	tx.Query("SELECT 1 FROM outbox WHERE peer = ? AND message = ? AND "+toLeave,
		[]any{peer[:], message[:]}, func(*sqlite3.Stmt) bool {
			waits = true
			return false
		})
	return waits
}

// SealLeg keeps the bytes that every retry of a leg sends. nil: seal it anew.
func (tx *Tx) SealLeg(id int64, sealed []byte, certs uint64) {
	var b any
	if sealed != nil {
		b = sealed
	}
	tx.Exec("UPDATE outbox SET sealed = ?, certs = ? WHERE leg = ?", b, certs, id)
}

// DelayLeg makes a leg due at an instant and counts an attempt.
func (tx *Tx) DelayLeg(id int64, due unixms.Time) {
	tx.Exec("UPDATE outbox SET due = ?, attempts = attempts + 1 WHERE leg = ?", due, id)
}

// HurryLegs makes the legs that a message waits for due at an instant, if they wait for longer.
func (tx *Tx) HurryLegs(message ident.MessageID, due unixms.Time) {
	tx.Exec("UPDATE outbox SET due = ? WHERE message = ? AND due > ? AND due < ?", due, message[:], due, Held)
}

// ReleaseLegs gives the held legs of kind that belong to message a due time.
func (tx *Tx) ReleaseLegs(message ident.MessageID, kind LegKind, due unixms.Time) (released bool) {
	return tx.Exec("UPDATE outbox SET due = ? WHERE message = ? AND kind = ? AND due = ?", due, message[:],
		int(kind), Held) > 0
}

// DropHeld removes the held legs that belong to message, and reports whether there were any.
func (tx *Tx) DropHeld(message ident.MessageID) bool {
	return tx.Exec("DELETE FROM outbox WHERE message = ? AND due = ?", message[:], Held) > 0
}

// LegsTo returns the legs of a kind to peer that wait, oldest first.
func (tx *Tx) LegsTo(peer ident.PeerKey, kind LegKind) (out []Leg) {
	tx.Query("SELECT "+legColumns+" FROM outbox WHERE peer = ? AND kind = ? AND "+toLeave+" AND due < ? "+
		"ORDER BY leg", []any{peer[:], int(kind), Held}, func(s *sqlite3.Stmt) bool {
		out = append(out, scanLeg(s))
		return true
	})
	return out
}

// OpenLegs returns the newest legs of a kind to peer that are due after now and were not sealed yet: their
// bodies may still change.
func (tx *Tx) OpenLegs(peer ident.PeerKey, kind LegKind, now unixms.Time) (out []Leg) {
	tx.Query("SELECT "+legColumns+" FROM outbox WHERE peer = ? AND "+toLeave+" AND due > ? AND due < ? "+
		"AND kind = ? AND sealed IS NULL ORDER BY leg DESC LIMIT 4", []any{peer[:], now, Held, int(kind)},
		func(s *sqlite3.Stmt) bool {
			out = append(out, scanLeg(s))
			return true
		})
	return out
}

// SetLegBody changes what an open leg carries.
func (tx *Tx) SetLegBody(id int64, body []byte) {
	tx.Exec("UPDATE outbox SET body = ? WHERE leg = ?", body, id)
}

// LegBody returns what a leg carries; nil: it is gone.
func (tx *Tx) LegBody(id int64) (body []byte) {
	tx.Query("SELECT body FROM outbox WHERE leg = ?", []any{id}, func(s *sqlite3.Stmt) bool {
		body = s.ColumnBlob(0, nil)
		return false
	})
	return body
}

// LegSealed returns the bytes that a leg sent last.
func (tx *Tx) LegSealed(id int64) (sealed []byte) {
	tx.Query("SELECT sealed FROM outbox WHERE leg = ?", []any{id}, func(s *sqlite3.Stmt) bool {
		sealed = s.ColumnBlob(0, nil)
		return false
	})
	return sealed
}

// AckLeg keeps a leg that the storage node by acknowledged at an instant.
func (tx *Tx) AckLeg(id int64, by ident.NodeID, at unixms.Time) {
	tx.Exec("UPDATE outbox SET due = ?, acked_by = ? WHERE leg = ?", acked+at, by[:], id)
}

// AckedLegs returns the oldest legs that were acknowledged up to an instant, at most n. at is when the first
// of those was that remain; 0: none do.
func (tx *Tx) AckedLegs(upTo unixms.Time, n int) (legs []Leg, at unixms.Time) {
	tx.Query("SELECT "+legColumns+" FROM outbox WHERE due >= ? ORDER BY due LIMIT ?", []any{acked, n + 1},
		func(s *sqlite3.Stmt) bool {
			l := scanLeg(s)
			if l.Due -= acked; l.Due > upTo || len(legs) == n {
				at = l.Due
				return false
			}
			legs = append(legs, l)
			return true
		})
	return legs, at
}

// ResendLeg makes an acknowledged leg due again. It keeps who acknowledged it.
func (tx *Tx) ResendLeg(id int64, due unixms.Time) {
	tx.Exec("UPDATE outbox SET due = ? WHERE leg = ?", due, id)
}

// DropDelivered removes the acknowledged leg of a message that its recipient has.
func (tx *Tx) DropDelivered(message ident.MessageID) {
	tx.Exec("DELETE FROM outbox WHERE message = ? AND kind = ? AND due >= ?", message[:], int(LegMessage), acked)
}

// DropLeg removes a leg.
func (tx *Tx) DropLeg(id int64) { tx.Exec("DELETE FROM outbox WHERE leg = ?", id) }

// CountLegs returns how many legs are due before an instant.
func (tx *Tx) CountLegs(due unixms.Time) (n int) {
	tx.Query("SELECT count(*) FROM outbox WHERE "+toLeave+" AND due <= ?", []any{due},
		func(s *sqlite3.Stmt) bool {
			n = s.ColumnInt(0)
			return false
		})
	return n
}
