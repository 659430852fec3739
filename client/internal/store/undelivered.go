package store

import (
	"github.com/ncruces/go-sqlite3"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Undelivered is a message that the cluster has stored and for which no receipt has arrived.
type Undelivered struct {
	Delivery // Kind, Peer, Message, SentAt, Audience and Body; the body holds no text
	Hash     envelope.Hash
	Expires  unixms.Time // on the nodes
}

// PutUndelivered adds u, or replaces the row of the same message.
func (tx *Tx) PutUndelivered(u Undelivered) {
	tx.Exec("INSERT OR REPLACE INTO undelivered (message, kind, peer, sent_at, body, hash, expires, audience) "+
		"VALUES (?,?,?,?,?,?,?,?)", u.Message[:], int(u.Kind), u.Peer[:], u.SentAt, u.Body, u.Hash[:],
		u.Expires, int64(u.Audience))
}

// DropUndelivered deletes the row of a message to peer, and reports whether there was one.
func (tx *Tx) DropUndelivered(peer ident.PeerKey, message ident.MessageID) bool {
	return tx.Exec("DELETE FROM undelivered WHERE message = ? AND peer = ?", message[:], peer[:]) > 0
}

// UndeliveredTo returns the rows for peer that have not expired at now, oldest first.
func (tx *Tx) UndeliveredTo(peer ident.PeerKey, now unixms.Time) []Undelivered {
	return tx.undelivered("peer = ? AND expires > ?", peer[:], now)
}

// ExpiredUndelivered returns the rows that have expired at now, oldest first.
func (tx *Tx) ExpiredUndelivered(now unixms.Time) []Undelivered {
	return tx.undelivered("expires <= ?", now)
}

// UndeliveredPeers returns the accounts and groups that have rows.
func (tx *Tx) UndeliveredPeers() (out []ident.PeerKey) {
	tx.Query("SELECT DISTINCT peer FROM undelivered", nil, func(s *sqlite3.Stmt) bool {
		out = append(out, ident.PeerKey(s.ColumnRawBlob(0)))
		return true
	})
	return out
}

func (tx *Tx) undelivered(where string, args ...any) (out []Undelivered) {
	tx.Query("SELECT message, kind, peer, sent_at, body, hash, expires, audience FROM undelivered WHERE "+where+
		" ORDER BY sent_at, expires", args, func(s *sqlite3.Stmt) bool {
		u := Undelivered{Delivery: Delivery{Kind: DeliveryKind(s.ColumnInt(1)), SentAt: timeOf(s, 3),
			Body: s.ColumnBlob(4, nil), Audience: Audience(s.ColumnInt64(7))},
			Expires: timeOf(s, 6)}
		copy(u.Message[:], s.ColumnRawBlob(0))
		copy(u.Peer[:], s.ColumnRawBlob(2))
		copy(u.Hash[:], s.ColumnRawBlob(5))
		out = append(out, u)
		return true
	})
	return out
}

// OwnInState returns a conversation's own messages since a time that are in a state and not deleted, oldest first.
func (tx *Tx) OwnInState(conversation string, state State, since unixms.Time) (out []Message) {
	from := "messages WHERE"
	if state == StateQueued || state == StateFailed {
		from = "messages INDEXED BY messages_unsent WHERE " + isUnsent + " AND"
	}
	tx.Query("SELECT "+messageColumns+" FROM "+from+" conversation = ? AND placed >= ? AND mine = 1 AND state = ? "+
		"AND deleted = 0 AND notice = 0 ORDER BY placed", []any{conversation, since, int(state)},
		func(s *sqlite3.Stmt) bool {
			out = append(out, scanMessage(s))
			return true
		})
	return out
}
