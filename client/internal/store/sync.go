package store

import (
	"github.com/ncruces/go-sqlite3"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/unixms"
)

// SetRow writes a row of the sync documents; a nil value removes it.
func (tx *Tx) SetRow(key, value []byte) {
	if value == nil {
		tx.Exec("DELETE FROM documents WHERE key = ?", key)
		return
	}
	tx.Exec("INSERT INTO documents (key, value) VALUES (?, ?) ON CONFLICT (key) DO UPDATE "+
		"SET value = excluded.value", key, value)
}

// Rows calls f for every row of the sync documents.
func (tx *Tx) Rows(f func(key, value []byte)) {
	tx.Query("SELECT key, value FROM documents", nil, func(s *sqlite3.Stmt) bool {
		f(s.ColumnBlob(0, nil), s.ColumnBlob(1, nil))
		return true
	})
}

// Delta is a document delta that is stored in the account's mailbox.
type Delta struct {
	Seq      envelope.Seq
	Hash     envelope.Hash
	Size     int
	StoredAt unixms.Time // by the node's clock
}

// AddDelta records a delta in the mailbox.
func (tx *Tx) AddDelta(d Delta) {
	tx.Exec("INSERT INTO deltas (seq, hash, size, stored_at) VALUES (?,?,?,?) ON CONFLICT DO NOTHING", d.Seq,
		d.Hash[:], d.Size, d.StoredAt)
}

// Deltas returns the deltas up to a sequence number, oldest first.
func (tx *Tx) Deltas(upTo envelope.Seq) (out []Delta) {
	tx.Query("SELECT seq, hash, size, stored_at FROM deltas WHERE seq <= ? ORDER BY seq", []any{upTo},
		func(s *sqlite3.Stmt) bool {
			out = append(out, Delta{Seq: envelope.Seq(s.ColumnInt64(0)),
				Hash: envelope.Hash(s.ColumnRawBlob(1)),
				Size: s.ColumnInt(2), StoredAt: timeOf(s, 3)})
			return true
		})
	return out
}

// DropDeltas deletes the deltas up to a sequence number, which a snapshot contains.
func (tx *Tx) DropDeltas(upTo envelope.Seq) { tx.Exec("DELETE FROM deltas WHERE seq <= ?", upTo) }

// DropDelta deletes one delta.
func (tx *Tx) DropDelta(seq envelope.Seq) { tx.Exec("DELETE FROM deltas WHERE seq = ?", seq) }

// CountDeltas returns how many deltas there are, and their bytes.
func (tx *Tx) CountDeltas() (n, size int) {
	tx.Query("SELECT count(*), coalesce(sum(size), 0) FROM deltas", nil, func(s *sqlite3.Stmt) bool {
		n, size = s.ColumnInt(0), s.ColumnInt(1)
		return false
	})
	return n, size
}

// CountDeltasSince returns how many deltas were stored after an instant.
func (tx *Tx) CountDeltasSince(at unixms.Time) (n int) {
	tx.Query("SELECT count(*) FROM deltas WHERE stored_at > ?", []any{at}, func(s *sqlite3.Stmt) bool {
		n = s.ColumnInt(0)
		return false
	})
	return n
}
