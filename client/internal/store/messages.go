package store

import (
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// State is the delivery state of a message. The values are stored on disk.
type State uint8

// The states of messages.
const (
	StateReceived  State = 0 // another account's message
	StateQueued    State = 1
	StateStored    State = 2
	StateDelivered State = 3
	StateRead      State = 4
	StateFailed    State = 5
)

// Message is a row of the messages table. A time of 0 means not yet.
type Message struct {
	Seq          int64
	ID           ident.MessageID
	Sender       ident.AccountID
	Conversation string
	Mine         bool
	Request      bool
	Unverified   bool
	Text         string
	Body         []byte
	SentAt       unixms.Time
	ReceivedAt   unixms.Time
	Edited       bool
	Deleted      bool
	ReplyTo      *ident.MessageID
	HandedOut    bool
	State        State
	Cause        string
	StoredAt     unixms.Time // for a received message: when its mailbox stored it
	DeliveredAt  unixms.Time
	ReadAt       unixms.Time
	Path         ident.Path
	Replicas     int
	MailboxSeq   envelope.Seq // 0 for own messages, except in a group's mailbox
	ExpiresAt    unixms.Time
	ExpireAfter  uint32 // seconds after it is read; for own messages, after it is stored
	Envelope     []byte // hash of the envelope in a group's mailbox; nil: not known
	Notice       bool   // generated on this device from a group's log
	Mentioned    bool   // the text concerns this account: see content.Concerns
	Folded       bool   // its author could not post in the group; it is neither unread nor a mention
	// Placed orders messages identically on all devices; it is a generated column. An own message is placed
	// at its sending time and a received one at its arrival in the mailbox, so that a sender cannot backdate
	// it. Its sending time counts if it is up to 5 s later: clients' clocks differ by that much, and a reply
	// must follow its question.
	Placed unixms.Time
}

const messageColumns = "seq, id, sender, conversation, mine, request, unverified, text, body, sent_at, " +
	"received_at, edited, deleted, reply_to, handed_out, state, cause, stored_at, delivered_at, read_at, " +
	"path, replicas, mailbox_seq, expires_at, expire_after, envelope, notice, mentioned, placed, folded"

func scanMessage(s *sqlite3.Stmt) (m Message) {
	m.Seq = s.ColumnInt64(0)
	copy(m.ID[:], s.ColumnRawBlob(1))
	copy(m.Sender[:], s.ColumnRawBlob(2))
	m.Conversation, m.Mine, m.Request, m.Unverified = s.ColumnText(3), s.ColumnBool(4),
		s.ColumnBool(5), s.ColumnBool(6)
	m.Text, m.Body, m.SentAt, m.ReceivedAt = s.ColumnText(7), s.ColumnBlob(8,
		nil), timeOf(s, 9), timeOf(s, 10)
	m.Edited, m.Deleted = s.ColumnBool(11), s.ColumnBool(12)
	if b := s.ColumnRawBlob(13); len(b) == 16 {
		m.ReplyTo = (*ident.MessageID)(append([]byte(nil), b...))
	}
	m.HandedOut, m.State, m.Cause = s.ColumnBool(14), State(s.ColumnInt(15)), s.ColumnText(16)
	m.StoredAt, m.DeliveredAt, m.ReadAt = timeOf(s, 17), timeOf(s, 18), timeOf(s, 19)
	if b := s.ColumnRawBlob(20); len(b) == 96 {
		for i := range m.Path {
			copy(m.Path[i][:], b[32*i:])
		}
	}
	m.Replicas, m.MailboxSeq, m.ExpiresAt, m.ExpireAfter = s.ColumnInt(21), envelope.Seq(s.ColumnInt64(22)),
		timeOf(s, 23), uint32(s.ColumnInt64(24))
	m.Envelope, m.Notice, m.Mentioned = column(s, 25), s.ColumnBool(26), s.ColumnBool(27)
	m.Placed, m.Folded = timeOf(s, 28), s.ColumnBool(29)
	return m
}

func pathBlob(p ident.Path) any {
	if p == (ident.Path{}) {
		return nil
	}
	b := make([]byte, 0, 96)
	for _, n := range p {
		b = append(b, n[:]...)
	}
	return b
}

// AddMessage inserts m and sets its Seq. It returns false, and changes nothing, if sender and ID are known.
func (tx *Tx) AddMessage(m *Message) bool {
	var reply any
	if m.ReplyTo != nil {
		reply = m.ReplyTo[:]
		m.Body = content.WithoutExcerpt(m.Body)
	}
	if m.Body == nil {
		m.Body = []byte{}
	}
	n := tx.Exec("INSERT INTO messages (id, sender, conversation, mine, request, unverified, text, body, "+
		"sent_at, received_at, reply_to, handed_out, state, stored_at, delivered_at, read_at, edited, "+
		"deleted, mailbox_seq, expires_at, expire_after, envelope, notice, mentioned, cause) VALUES "+
		"(?,?,?,?,?,?,?,?,?,?,?,?,?,?,?,?,?,?,?,?,?,?,?,?,?) ON CONFLICT (id, sender) DO NOTHING",
		m.ID[:], m.Sender[:], m.Conversation, m.Mine, m.Request, m.Unverified, m.Text, m.Body, m.SentAt,
		m.ReceivedAt, reply, m.HandedOut, int(m.State), m.StoredAt,
		m.DeliveredAt, m.ReadAt, m.Edited, m.Deleted, m.MailboxSeq, m.ExpiresAt, m.ExpireAfter, null(m.Envelope),
		m.Notice, m.Mentioned, m.Cause)
	if n == 0 || tx.err != nil {
		return false
	}
	m.Seq = tx.db.conn.LastInsertRowID()
	if m.Folded {
		tx.SetFolded(m)
	}
	return true
}

// MessageOf returns the message that sender sent under id.
func (tx *Tx) MessageOf(sender ident.AccountID, id ident.MessageID) (m Message, ok bool) {
	tx.Query("SELECT "+messageColumns+" FROM messages WHERE id = ? AND sender = ?", []any{id[:], sender[:]},
		func(s *sqlite3.Stmt) bool {
			m, ok = scanMessage(s), true
			return false
		})
	return m, ok
}

// SaveMessage updates the mutable fields of a message.
func (tx *Tx) SaveMessage(m *Message) {
	tx.Exec("UPDATE messages SET request = ?, unverified = ?, edited = ?, deleted = ?, handed_out = ?, "+
		"state = ?, cause = ?, stored_at = ?, delivered_at = ?, read_at = ?, path = ?, replicas = ?, "+
		"expires_at = ? WHERE seq = ?",
		m.Request, m.Unverified, m.Edited, m.Deleted, m.HandedOut, int(m.State), m.Cause, m.StoredAt,
		m.DeliveredAt, m.ReadAt, pathBlob(m.Path), m.Replicas, m.ExpiresAt, m.Seq)
}

// SetText replaces the text and body of a message.
func (tx *Tx) SetText(seq int64, text string, body []byte) {
	if body == nil {
		body = []byte{}
	}
	tx.Exec("UPDATE messages SET text = ?, body = ? WHERE seq = ?", text, body, seq)
}

// SetMentioned sets whether a message mentions this account.
func (tx *Tx) SetMentioned(seq int64, on bool) {
	tx.Exec("UPDATE messages SET mentioned = ? WHERE seq = ?", on, seq)
}

// SetFolded stores whether a message is folded.
func (tx *Tx) SetFolded(m *Message) {
	tx.Exec("UPDATE messages SET folded = ?1, handed_out = handed_out OR ?1 WHERE seq = ?2", m.Folded, m.Seq)
}

// SetMailboxPosition stores a message's position in the group's mailbox, its envelope hash and its timer.
func (tx *Tx) SetMailboxPosition(m *Message) {
	tx.Exec("UPDATE messages SET mailbox_seq = ?, envelope = ?, expires_at = ?, expire_after = ? WHERE seq = ?", m.MailboxSeq,
		null(m.Envelope), m.ExpiresAt, m.ExpireAfter, m.Seq)
}

// SetPosition stores the fields that determine a message's place in its conversation.
func (tx *Tx) SetPosition(m *Message) {
	tx.Exec("UPDATE messages SET mailbox_seq = ?, sent_at = ?, stored_at = ? WHERE seq = ?", m.MailboxSeq, m.SentAt,
		m.StoredAt, m.Seq)
}

// CorrectPosition updates the mailbox position and times of a message that was received again, since a
// storage node may have misreported them. The lowest position and the latest sending time win, in any order.
func (tx *Tx) CorrectPosition(sender ident.AccountID, id ident.MessageID, mailboxSeq envelope.Seq,
	storedAt, sentAt unixms.Time) {
	tx.Exec("UPDATE messages SET mailbox_seq = min(mailbox_seq, ?1), sent_at = max(sent_at, ?3), "+
		"stored_at = CASE WHEN mailbox_seq >= ?1 THEN ?2 ELSE stored_at END "+
		"WHERE id = ?4 AND sender = ?5 AND mine = 0 AND (mailbox_seq >= ?1 OR sent_at < ?3)",
		mailboxSeq, storedAt, sentAt, id[:], sender[:])
}

// VerifySender clears the unverified flag of a sender's messages in a conversation, and reports whether there
// were any.
func (tx *Tx) VerifySender(conversation string, sender ident.AccountID) bool {
	return tx.Exec("UPDATE messages SET unverified = 0 WHERE unverified = 1 AND conversation = ? "+
		"AND sender = ?", conversation, sender[:]) > 0
}

// Query selects messages. Zero fields do not restrict.
type Query struct {
	Conversation string
	After        int64       // seq
	Since        unixms.Time // placed
	Now          unixms.Time // leave out the messages that have expired by then
	Limit        int
	Newest       bool // the newest Limit instead of the oldest
	Unfolded     bool // leave out the folded ones
	NotHandedOut bool // only received messages that were not handed out
	Calls        bool
	IDPrefix     string
	Sender       *ident.AccountID
	UpTo, Beyond int64 // seq of a message: only those up to it, or after it, in result order

	within *positions // see nearby
}

// unexpired selects the messages that have not expired by the time of its argument.
const unexpired = "expires_at NOT BETWEEN 1 AND ?"

// groupPrefix is the prefix of a group conversation's ID.
const groupPrefix = "03"

// Messages returns the messages that q selects, oldest first: in mailbox order for a group, otherwise by
// Placed. With After or NotHandedOut they are in order of arrival.
func (tx *Tx) Messages(q Query) (out []Message, err error) {
	var where []string
	var args []any
	add := func(cond string, a ...any) {
		where = append(where, cond)
		args = append(args, a...)
	}
	if q.Conversation != "" {
		add("conversation = ?", q.Conversation)
	}
	if q.After > 0 {
		add("seq > ?", q.After)
	}
	if q.Since > 0 {
		add("placed >= ?", q.Since)
	}
	if q.Now > 0 {
		add(unexpired, q.Now)
	}
	if q.Unfolded {
		add("folded = 0")
	}
	if q.NotHandedOut {
		add("mine = 0 AND handed_out = 0")
	}
	if q.Calls {
		add(isCall)
	}
	if q.Sender != nil {
		add("sender = ?", q.Sender[:])
	}
	if q.IDPrefix != "" {
		lo, hi, err := prefixRange(q.IDPrefix)
		if err != nil {
			return nil, err
		}
		add("id >= ? AND id <= ?", lo, hi)
	}
	order := directOrder
	switch {
	case q.After > 0 || q.NotHandedOut:
		order = []string{"seq"}
	case strings.HasPrefix(q.Conversation, groupPrefix):
		add(inGroups)
		order = groupOrder
		if p := q.within; p != nil {
			add("(mailbox_seq = 0) = ? AND mailbox_seq BETWEEN ? AND ?", p.last == 0, p.first, p.last)
		} else if q.UpTo > 0 || q.Beyond > 0 {
			return tx.nearby(q)
		}
	}
	for op, seq := range map[string]int64{"<=": q.UpTo, ">": q.Beyond} {
		if place := strings.Join(order, ", "); seq > 0 {
			add("("+place+") "+op+" (SELECT "+place+" FROM messages WHERE seq = ?)", seq)
		}
	}
	sql := "SELECT " + messageColumns + " FROM messages"
	if q.IDPrefix != "" { // SQLite would rather read the whole conversation than sort
		sql += " INDEXED BY sqlite_autoindex_messages_1"
	} else if q.NotHandedOut { // likewise
		sql += " INDEXED BY messages_to_hand_out"
	}
	if len(where) > 0 {
		sql += " WHERE " + strings.Join(where, " AND ")
	}
	if q.within != nil {
		order = order[1:] // SQLite does not see that it is constant, and would sort
	}
	direction := ""
	if q.Newest {
		direction = " DESC"
	}
	sql += " ORDER BY " + strings.Join(order, direction+", ") + direction
	if q.Limit > 0 {
		sql += " LIMIT ?"
		args = append(args, q.Limit)
	}
	tx.Query(sql, args, func(s *sqlite3.Stmt) bool {
		out = append(out, scanMessage(s))
		return true
	})
	if q.Newest {
		for i, j := 0, len(out)-1; i < j; i, j = i+1, j-1 {
			out[i], out[j] = out[j], out[i]
		}
	}
	return out, tx.err
}

// LastSeq returns the largest seq, 0 if there is no message.
func (tx *Tx) LastSeq() (seq int64) {
	tx.Query("SELECT coalesce(max(seq), 0) FROM messages", nil, func(s *sqlite3.Stmt) bool {
		seq = s.ColumnInt64(0)
		return false
	})
	return seq
}

// prefixRange returns the least and the greatest ID that begins with the hex digits of p.
func prefixRange(p string) (lo, hi []byte, err error) {
	if len(p) > 32 {
		return nil, nil, fault.New(fault.Invalid, "find message", "%q is longer than an ID", p)
	}
	l, err := ident.ParseMessageID(p + strings.Repeat("0", 32-len(p)))
	if err != nil {
		return nil, nil, fault.New(fault.Invalid, "find message", "%q is not hexadecimal", p)
	}
	h, _ := ident.ParseMessageID(p + strings.Repeat("f", 32-len(p)))
	return l[:], h[:], nil
}

// SetRequests sets or clears the request flag of an account's direct messages when its approval changes.
func (tx *Tx) SetRequests(a ident.AccountID, on bool) {
	tx.Exec("UPDATE messages SET request = ? WHERE request <> ? AND conversation = ? AND sender = ?", on, on,
		a.String(), a[:])
}

// RequestIDs returns the messages of an account that are requests.
func (tx *Tx) RequestIDs(a ident.AccountID) (ids []ident.MessageID) {
	tx.Query("SELECT id FROM messages WHERE request = 1 AND sender = ?", []any{a[:]},
		func(s *sqlite3.Stmt) bool {
			ids = append(ids, ident.MessageID(s.ColumnRawBlob(0)))
			return true
		})
	return ids
}

// WithRequests returns the conversations that have a message which is a request.
func (tx *Tx) WithRequests() (ids []string) {
	tx.Query("SELECT DISTINCT conversation FROM messages INDEXED BY messages_of_strangers WHERE request = 1 "+
		"ORDER BY 1", nil, func(s *sqlite3.Stmt) bool {
		ids = append(ids, s.ColumnText(0))
		return true
	})
	return ids
}

// Seen records (sender, id) and reports whether it was new.
func (tx *Tx) Seen(sender ident.AccountID, id ident.MessageID, at unixms.Time) (first bool) {
	return tx.Exec("INSERT INTO seen (sender, id, at) VALUES (?, ?, ?) ON CONFLICT DO NOTHING",
		sender[:], id[:], at) == 1
}

// WasSeen reports whether Seen has recorded (sender, id).
func (tx *Tx) WasSeen(sender ident.AccountID, id ident.MessageID) (seen bool) {
	tx.Query("SELECT 1 FROM seen WHERE sender = ? AND id = ?", []any{sender[:], id[:]}, func(*sqlite3.Stmt) bool {
		seen = true
		return false
	})
	return seen
}

// ForgetSeen deletes the records of Seen from before a time.
func (tx *Tx) ForgetSeen(before unixms.Time) { tx.Exec("DELETE FROM seen WHERE at < ?", before) }

// ConversationRow summarizes the messages of one conversation.
type ConversationRow struct {
	ID       string
	Unread   int
	Mentions int     // unread messages that mention this account
	Last     Message // the newest that is not folded
}

// Conversation returns the summary of a conversation, or false if it has no messages but folded ones.
func (tx *Tx) Conversation(id string, readUpTo envelope.Seq, now unixms.Time) (out ConversationRow, ok bool) {
	last, err := tx.Messages(Query{Conversation: id, Now: now, Newest: true, Limit: 1, Unfolded: true})
	if err != nil || len(last) == 0 {
		return out, false
	}
	out = ConversationRow{ID: id, Last: last[0]}
	tx.countUnread(&out, readUpTo)
	return out, true
}
