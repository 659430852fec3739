package store

import (
	"github.com/ncruces/go-sqlite3"

	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Event is a row of the event log. It refers to other rows instead of copying them, so it stays small and
// retains nothing of a deleted message.
type Event struct {
	Seq     int64 // counts up from 1; never used twice
	At      unixms.Time
	Kind    string
	Message int64 // Seq of a message; 0: none
	State   State // of the message at that time
	Peer    ident.Peer
	Device  *ident.DeviceID
	By      *ident.DeviceID
	Text    string
	Reader  string // the only consumer that gets it; "": all
}

// Retention limits of the event log. maxEvents take about 100 MB.
const (
	eventLife = 30 * 24 * 60 * 60 * 1000
	maxEvents = 1_000_000
)

// cutEvery is the number of events between two prunings of the log.
const cutEvery = 256

// AddEvent appends e to the log and sets its Seq.
func (tx *Tx) AddEvent(e *Event) {
	var peer, device, by any
	if e.Peer != nil {
		key := e.Peer.Key()
		peer = key[:]
	}
	if e.Device != nil {
		device = e.Device[:]
	}
	if e.By != nil {
		by = e.By[:]
	}
	// The newest row is never deleted, so numbers are not reused and have no gaps.
	tx.Exec("INSERT INTO events (at, kind, message, state, peer, device, by, text) VALUES (?,?,?,?,?,?,?,?)",
		e.At, e.Kind, e.Message, int(e.State), peer, device, by, e.Text)
	if tx.err != nil {
		return
	}
	e.Seq = tx.db.conn.LastInsertRowID()
	if e.Seq%cutEvery == 0 {
		tx.Exec("DELETE FROM events WHERE seq <= ?", e.Seq-maxEvents)
		tx.Exec("DELETE FROM events WHERE seq < (SELECT seq FROM events WHERE at >= ? ORDER BY seq LIMIT 1)",
			e.At-eventLife)
		tx.Exec("DELETE FROM aside WHERE seq < (SELECT min(seq) FROM events)")
	}
}

// EventGap is the kind of a row that stands for lost events.
const EventGap = "gap"

// Events returns up to most events after a sequence number, in order.
func (tx *Tx) Events(after int64, most int) (out []Event) {
	tx.Query("SELECT seq, at, kind, message, state, peer, device, by, text, reader FROM events WHERE seq > ? "+
		"ORDER BY seq LIMIT ?", []any{after, most}, func(s *sqlite3.Stmt) bool {
		e := Event{Seq: s.ColumnInt64(0), At: timeOf(s, 1), Kind: s.ColumnText(2), Message: s.ColumnInt64(3),
			State: State(s.ColumnInt(4)), Device: deviceIn(s, 6), By: deviceIn(s, 7), Text: s.ColumnText(8),
			Reader: s.ColumnText(9)}
		if b := s.ColumnRawBlob(5); len(b) == len(ident.PeerKey{}) {
			e.Peer, _ = ident.PeerOf(ident.PeerKey(b))
		}
		out = append(out, e)
		return true
	})
	return out
}

func deviceIn(s *sqlite3.Stmt, column int) *ident.DeviceID {
	if b := s.ColumnRawBlob(column); len(b) == len(ident.DeviceID{}) {
		id := ident.DeviceID(b)
		return &id
	}
	return nil
}

// EventsEnd returns the number of the newest event, 0 if there never was one.
func (tx *Tx) EventsEnd() (seq int64) {
	tx.Query("SELECT max(seq) FROM events", nil, func(s *sqlite3.Stmt) bool {
		seq = s.ColumnInt64(0)
		return false
	})
	return seq
}

// Consumer is the position of a named reader in the event log.
type Consumer struct {
	Name    string
	Seq     int64 // the last event that it acknowledged
	AckedAt unixms.Time
}

// Consumers returns all named readers, by name.
func (tx *Tx) Consumers() (out []Consumer) {
	tx.Query("SELECT name, seq, acked_at FROM consumers ORDER BY name", nil, func(s *sqlite3.Stmt) bool {
		out = append(out, Consumer{s.ColumnText(0), s.ColumnInt64(1), timeOf(s, 2)})
		return true
	})
	return out
}

// Consumer returns a named reader.
func (tx *Tx) Consumer(name string) (c Consumer, ok bool) {
	tx.Query("SELECT name, seq, acked_at FROM consumers WHERE name = ?", []any{name},
		func(s *sqlite3.Stmt) bool {
			c, ok = Consumer{s.ColumnText(0), s.ColumnInt64(1), timeOf(s, 2)}, true
			return false
		})
	return c, ok
}

// SetConsumer stores a named reader's position.
func (tx *Tx) SetConsumer(c Consumer) {
	tx.Exec("INSERT INTO consumers (name, seq, acked_at) VALUES (?,?,?) ON CONFLICT (name) DO UPDATE "+
		"SET seq = excluded.seq, acked_at = excluded.acked_at", c.Name, c.Seq, c.AckedAt)
}

// DropConsumer deletes a named reader and reports whether there was one.
func (tx *Tx) DropConsumer(name string) bool {
	tx.Exec("DELETE FROM aside WHERE consumer = ?", name)
	return tx.Exec("DELETE FROM consumers WHERE name = ?", name) == 1
}

// SkippedEvent is an event that a reader could not process.
type SkippedEvent struct {
	Seq   int64
	At    unixms.Time // when it was set aside
	Cause string
}

// SetSkipped stores a for a reader, and reports whether the log has the event.
func (tx *Tx) SetSkipped(reader string, a SkippedEvent) bool {
	return tx.Exec("INSERT INTO aside (consumer, seq, at, cause) SELECT ?, seq, ?, ? FROM events WHERE seq = ? "+
		"ON CONFLICT (consumer, seq) DO UPDATE SET at = excluded.at, cause = excluded.cause",
		reader, a.At, a.Cause, a.Seq) == 1
}

// SkippedBy returns the events that a reader has set aside, oldest first.
func (tx *Tx) SkippedBy(reader string) (out []SkippedEvent) {
	tx.Query("SELECT seq, at, cause FROM aside WHERE consumer = ? ORDER BY seq", []any{reader},
		func(s *sqlite3.Stmt) bool {
			out = append(out, SkippedEvent{s.ColumnInt64(0), timeOf(s, 1), s.ColumnText(2)})
			return true
		})
	return out
}

// Replay appends a skipped event to the log again, for that reader only, and reports whether it was skipped.
func (tx *Tx) Replay(reader string, seq int64) bool {
	if tx.Exec("DELETE FROM aside WHERE consumer = ? AND seq = ?", reader, seq) == 0 {
		return false
	}
	tx.Exec("INSERT INTO events (at, kind, message, state, peer, device, by, text, reader) "+
		"SELECT at, kind, message, state, peer, device, by, text, ? FROM events WHERE seq = ?", reader, seq)
	return true
}
