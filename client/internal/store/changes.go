package store

import (
	"math"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Stamp orders the changes of one item. The newest wins on every device.
type Stamp struct {
	At     unixms.Time // by the clock of the change's author
	Change ident.MessageID
}

// ChangeKind is the type of a Change.
type ChangeKind uint8

const (
	ChangePlayed  ChangeKind = 0 // the account has played a received voice message
	ChangeEdit    ChangeKind = 1 // Body replaces the message's
	ChangeDelete  ChangeKind = 2 // for everyone
	ChangeRemoval ChangeKind = 3 // for this account
	ChangePin     ChangeKind = 4 // Body is 1 if pinned, empty if unpinned
	// Receipts for an own message that arrived before the message.
	ChangeDelivered ChangeKind = 5
	ChangeRead      ChangeKind = 6
	// The newest ChangePin that a group has accepted. It stays on this device.
	ChangeAcceptedPin ChangeKind = 7
)

// isReceipt selects the early receipts, in a form that the index changes_early serves.
const isReceipt = "kind >= 5 AND kind <= 6"

// Change is a change to a message, which may not have arrived yet.
type Change struct {
	Message      ident.MessageID
	Author       ident.AccountID // of the message
	Kind         ChangeKind
	Conversation string
	Stamp
	Body []byte
}

// AddChange stores c unless a newer change of its kind exists or it edits a message that is gone, and reports
// whether it did. now is its arrival time, for ForgetChanges.
func (tx *Tx) AddChange(c Change, now unixms.Time) bool {
	switch c.Kind {
	case ChangeEdit:
		if tx.IsGone(c.Message, c.Author, c.Conversation) {
			return false
		}
		c.Body = content.WithoutExcerpt(c.Body)
	case ChangeDelete, ChangeRemoval:
		tx.erased = true
		tx.dropContent(c.Message, c.Author, c.Conversation)
	}
	if c.Body == nil {
		c.Body = []byte{}
	}
	return tx.Exec("INSERT INTO changes (message, author, kind, conversation, at, change, body, noted) "+
		"VALUES (?,?,?,?,?,?,?,?) ON CONFLICT (message, author, kind) DO UPDATE "+
		"SET conversation = excluded.conversation, at = excluded.at, change = excluded.change, "+
		"body = excluded.body, noted = excluded.noted WHERE (excluded.at, excluded.change) > (at, change)",
		c.Message[:], c.Author[:], int(c.Kind), c.Conversation, c.At, c.Change[:], c.Body, now) == 1
}

// maxEarly limits the receipts whose messages have not arrived.
const maxEarly = 2_000

// AddEarlyReceipt stores a receipt until its message arrives. The newest maxEarly are kept.
func (tx *Tx) AddEarlyReceipt(c Change) {
	if tx.AddChange(c, c.At) {
		tx.Exec("DELETE FROM changes WHERE "+isReceipt+" AND noted < (SELECT noted FROM changes WHERE "+isReceipt+
			" ORDER BY noted DESC LIMIT 1 OFFSET ?)", maxEarly-1)
	}
}

// DropReceipts deletes the early receipts for a message.
func (tx *Tx) DropReceipts(message ident.MessageID, author ident.AccountID) {
	tx.Exec("DELETE FROM changes WHERE message = ? AND author = ? AND "+isReceipt, message[:], author[:])
}

// Changes returns a message's newest change of each kind, ordered by kind.
func (tx *Tx) Changes(message ident.MessageID, author ident.AccountID) (out []Change) {
	tx.Query("SELECT kind, conversation, at, change, body FROM changes WHERE message = ? AND author = ? "+
		"ORDER BY kind", []any{message[:], author[:]},
		func(s *sqlite3.Stmt) bool {
			c := Change{Message: message, Author: author, Kind: ChangeKind(s.ColumnInt(0)),
				Conversation: s.ColumnText(1),
				Stamp:        Stamp{At: timeOf(s, 2), Change: ident.MessageID(s.ColumnRawBlob(3))},
				Body:         s.ColumnBlob(4, nil)}
			out = append(out, c)
			return true
		})
	return out
}

// LastEdit returns the stamp of the edit that a message shows, or false.
func (tx *Tx) LastEdit(message ident.MessageID, author ident.AccountID) (Stamp, bool) {
	for _, c := range tx.Changes(message, author) {
		if c.Kind == ChangeEdit {
			return c.Stamp, true
		}
	}
	return Stamp{}, false
}

// Played reports whether a voice message has been played.
func (tx *Tx) Played(message ident.MessageID, author ident.AccountID) bool {
	all := tx.Changes(message, author)
	return len(all) > 0 && all[0].Kind == ChangePlayed
}

// Pinned returns the messages of a conversation that are pinned, the newest pin first.
func (tx *Tx) Pinned(conversation string) (out []Message) {
	tx.Query("SELECT "+messageColumns+
		" FROM (SELECT message, author, at AS pinned_at, change AS pin FROM changes "+
		"WHERE "+isPin+" AND conversation = ? AND body <> x'')"+
		" CROSS JOIN messages"+ // in this order, or SQLite reads the whole conversation
		" ON id = message AND sender = author WHERE conversation = ? AND deleted = 0 ORDER BY pinned_at "+
		"DESC, pin DESC",
		[]any{conversation, conversation}, func(s *sqlite3.Stmt) bool {
			out = append(out, scanMessage(s))
			return true
		})
	return out
}

// ForgetChanges deletes the changes and reactions from before a time whose messages do not exist, except the permanent
// deletions.
func (tx *Tx) ForgetChanges(before unixms.Time) {
	tx.Exec("DELETE FROM changes WHERE noted < ? AND NOT ("+byUser+" OR kind = 2) AND "+withoutMessage, before)
	tx.forgetSurplusDeletions(before)
	tx.Exec("DELETE FROM reactions WHERE at < ? AND "+withoutMessage, before)
	tx.Exec("DELETE FROM gone WHERE at < ?", before)
}

// Reaction is the newest change of one person's emoji on a message.
type Reaction struct {
	Message      ident.MessageID
	Author       ident.AccountID // of the message
	Sender       ident.AccountID
	Emoji        string
	Conversation string
	Stamp
	Removed bool
}

// React stores r unless a newer change of the same emoji exists or the message is gone, and reports whether it did.
func (tx *Tx) React(r Reaction) bool {
	if tx.IsGone(r.Message, r.Author, r.Conversation) {
		return false
	}
	return tx.Exec("INSERT INTO reactions (message, author, sender, emoji, conversation, at, change, "+
		"removed) VALUES (?,?,?,?,?,?,?,?) ON CONFLICT (message, author, sender, emoji) DO UPDATE "+
		"SET conversation = excluded.conversation, at = excluded.at, change = excluded.change, "+
		"removed = excluded.removed WHERE (excluded.at, excluded.change) > (at, change)",
		r.Message[:], r.Author[:], r.Sender[:], r.Emoji, r.Conversation, r.At, r.Change[:], r.Removed) == 1
}

// Reactions calls f for every reaction on a message in a conversation.
func (tx *Tx) Reactions(message ident.MessageID, author ident.AccountID, conversation string,
	f func(sender ident.AccountID, emoji string)) {
	tx.Query("SELECT sender, emoji FROM reactions WHERE message = ? AND author = ? AND conversation = ? "+
		"AND removed = 0", []any{message[:], author[:], conversation},
		func(s *sqlite3.Stmt) bool {
			f(ident.AccountID(s.ColumnRawBlob(0)), s.ColumnText(1))
			return true
		})
}

// RemoveMessage deletes the row of a message. Call NoteGone too, unless the message is added again.
func (tx *Tx) RemoveMessage(m *Message) { tx.Exec("DELETE FROM messages WHERE seq = ?", m.Seq) }

// RemoveForGood deletes a message and records a removal, so that no other device of the account restores the
// message. All devices record the same one.
func (tx *Tx) RemoveForGood(m *Message, now unixms.Time) {
	tx.RemoveMessage(m)
	tx.NoteGone(m)
	tx.AddChange(Change{Message: m.ID, Author: m.Sender, Kind: ChangeRemoval, Conversation: m.Conversation,
		Stamp: Stamp{At: m.Placed, Change: m.ID}}, now)
}

// Reached returns the sequence number of the newest received message in a conversation that a position upTo,
// reported at time at, can refer to, or 0. The position may be fabricated to cover messages that did not
// exist yet.
func (tx *Tx) Reached(conversation string, upTo envelope.Seq, at unixms.Time) (seq envelope.Seq) {
	tx.Query("SELECT mailbox_seq FROM messages WHERE conversation = ? AND mine = 0 AND mailbox_seq <= ? "+
		"AND stored_at <= ? ORDER BY mailbox_seq DESC LIMIT 1",
		[]any{conversation, min(upTo, math.MaxInt64), at}, func(s *sqlite3.Stmt) bool {
			seq = envelope.Seq(s.ColumnInt64(0))
			return false
		})
	return seq
}

// ForgetSince deletes a sender's messages, in all conversations, that nodes stored after from and up to until
// (0: no limit). It returns the number deleted.
func (tx *Tx) ForgetSince(sender ident.AccountID, from, until unixms.Time) int64 {
	if until == 0 {
		until = math.MaxInt64
	}
	// A message is placed no earlier than it was stored, and only placed has an index.
	return tx.forget("sender = ?1 AND mine = 0 AND stored_at > ?2 AND placed > ?2 AND stored_at <= ?3", sender[:], from, until)
}

// NewestFrom returns when nodes stored the newest direct message from an account, or 0 if there is none.
func (tx *Tx) NewestFrom(id ident.AccountID) (at unixms.Time) {
	// A received message is placed at most 5 s after it was stored, so only the last ones can be the newest.
	const received = "FROM messages INDEXED BY messages_placed_in WHERE conversation = ?1 AND mine = 0 AND stored_at > 0"
	tx.Query("SELECT coalesce(max(stored_at), 0) "+received+" AND placed >= (SELECT placed - 5000 "+received+
		" ORDER BY placed DESC LIMIT 1)",
		[]any{id.String()}, func(s *sqlite3.Stmt) bool {
			at = timeOf(s, 0)
			return false
		})
	return at
}

// LastPosition returns a conversation's largest mailbox sequence number, or 0 if it has none.
func (tx *Tx) LastPosition(conversation string) (seq envelope.Seq) {
	from := "messages_by_mailbox WHERE mine = 0" // own direct messages have no number
	if strings.HasPrefix(conversation, groupPrefix) {
		from = "messages_in_groups WHERE " + inGroups + " AND (mailbox_seq = 0) = 0"
	}
	tx.Query("SELECT mailbox_seq FROM messages INDEXED BY "+from+" AND conversation = ? ORDER BY mailbox_seq DESC LIMIT 1",
		[]any{conversation}, func(s *sqlite3.Stmt) bool {
			seq = envelope.Seq(s.ColumnInt64(0))
			return false
		})
	return seq
}

// LastSent returns the latest sending time of a conversation's own messages, or 0 if it has none. They are placed at that time.
func (tx *Tx) LastSent(conversation string) (at unixms.Time) {
	tx.Query("SELECT sent_at FROM messages INDEXED BY messages_placed_in WHERE conversation = ? AND mine = 1 "+
		"ORDER BY placed DESC LIMIT 1", []any{conversation}, func(s *sqlite3.Stmt) bool {
		at = timeOf(s, 0)
		return false
	})
	return at
}

// HasReceived reports whether a conversation has a message from another account.
func (tx *Tx) HasReceived(conversation string) (found bool) {
	tx.Query("SELECT 1 FROM messages WHERE conversation = ? AND mine = 0 AND mailbox_seq > 0 LIMIT 1",
		[]any{conversation}, func(*sqlite3.Stmt) bool {
			found = true
			return false
		})
	return found
}

// After returns now or, if that is later, a time just after the conversation's newest message, so that the
// next message sorts last regardless of clock skew.
func (tx *Tx) After(conversation string, now unixms.Time) (at unixms.Time) {
	tx.Query("SELECT max(?, 1 + coalesce(max(placed), 0)) FROM messages WHERE conversation = ?",
		[]any{now, conversation}, func(s *sqlite3.Stmt) bool {
			at = timeOf(s, 0)
			return false
		})
	return at
}

// AfterUnsent returns the time for a new message to a group: now, or just after the unsent messages of this moment, whose
// IDs would otherwise order them. Those that are over a minute ahead were written with a wrong clock, and do not count.
func (tx *Tx) AfterUnsent(group string, now unixms.Time) (at unixms.Time) {
	tx.Query("SELECT max(?1, 1 + coalesce(max(sent_at), 0)) FROM messages INDEXED BY messages_placed_in "+
		"WHERE conversation = ?2 AND placed BETWEEN ?1 AND ?1 + 60000 AND mailbox_seq = 0",
		[]any{now, group}, func(s *sqlite3.Stmt) bool {
			at = timeOf(s, 0)
			return false
		})
	return at
}

// Unread names a received message.
type Unread struct {
	ID     ident.MessageID
	Sender ident.AccountID
	Hidden bool // it is deleted or folded
}

// Unread returns the received messages with mailbox sequence numbers in (after, upTo], oldest first.
func (tx *Tx) Unread(conversation string, after, upTo envelope.Seq) (out []Unread) {
	tx.Query("SELECT id, sender, deleted OR folded FROM messages WHERE conversation = ? AND mine = 0 AND unverified = 0 "+
		"AND notice = 0 AND mailbox_seq > ? AND mailbox_seq <= ? ORDER BY mailbox_seq",
		[]any{conversation, after, upTo}, func(s *sqlite3.Stmt) bool {
			out = append(out, Unread{ident.MessageID(s.ColumnRawBlob(0)), ident.AccountID(s.ColumnRawBlob(1)), s.ColumnBool(2)})
			return true
		})
	return out
}

// NoticesAfter returns the bodies of a group's notices that follow a position in its mailbox.
func (tx *Tx) NoticesAfter(conversation string, after envelope.Seq) (bodies [][]byte) {
	tx.Query("SELECT body FROM messages INDEXED BY messages_by_mailbox WHERE conversation = ? AND mine = 0 AND mailbox_seq > ? "+
		"AND notice = 1", []any{conversation, after}, func(s *sqlite3.Stmt) bool {
		bodies = append(bodies, s.ColumnBlob(0, nil))
		return true
	})
	return bodies
}

// StartTimers starts the timers of messages that disappear after they are read.
func (tx *Tx) StartTimers(conversation string, readUpTo envelope.Seq, now unixms.Time) bool {
	return tx.Exec("UPDATE messages SET expires_at = ? + 1000 * expire_after WHERE conversation = ? "+
		"AND mailbox_seq <= ? AND "+timerWaits,
		now, conversation, readUpTo) > 0
}

// Expired returns the messages whose timers have expired.
func (tx *Tx) Expired(now unixms.Time) (out []Message) {
	tx.Query("SELECT "+messageColumns+" FROM messages WHERE expires_at > 0 AND expires_at <= ?", []any{now},
		func(s *sqlite3.Stmt) bool {
			out = append(out, scanMessage(s))
			return true
		})
	return out
}

// NextExpiry returns when the next message, early edit or unverified message disappears, 0 if none does.
func (tx *Tx) NextExpiry() (at unixms.Time) {
	tx.Query("SELECT coalesce(min(at), 0) FROM (SELECT min(expires_at) AS at FROM messages WHERE expires_at > 0 "+
		"UNION ALL SELECT min(expires_at) FROM early_edits "+
		"UNION ALL SELECT min(expires_at) FROM claims WHERE expires_at > 0)", nil,
		func(s *sqlite3.Stmt) bool {
			at = timeOf(s, 0)
			return false
		})
	return at
}

// SetDraft stores a conversation's draft if it is newer than the stored one, and reports whether it did.
func (tx *Tx) SetDraft(conversation, text string, at unixms.Time) bool {
	return tx.Exec("INSERT INTO drafts (conversation, text, changed_at) VALUES (?,?,?) "+
		"ON CONFLICT (conversation) DO UPDATE SET text = excluded.text, changed_at = excluded.changed_at "+
		"WHERE (excluded.changed_at, excluded.text) > (changed_at, text)",
		conversation, text, at) == 1
}

// Draft returns a conversation's draft.
func (tx *Tx) Draft(conversation string) (text string, at unixms.Time) {
	tx.Query("SELECT text, changed_at FROM drafts WHERE conversation = ?", []any{conversation},
		func(s *sqlite3.Stmt) bool {
			text, at = s.ColumnText(0), timeOf(s, 1)
			return false
		})
	return text, at
}

// DraftConversations returns the conversations that have a draft.
func (tx *Tx) DraftConversations() (all []string) {
	tx.Query("SELECT conversation FROM drafts WHERE text <> ''", nil, func(s *sqlite3.Stmt) bool {
		all = append(all, s.ColumnText(0))
		return true
	})
	return all
}

// DropDraftDeliveries deletes a conversation's queued drafts, which a newer one replaces.
func (tx *Tx) DropDraftDeliveries(conversation ident.MessageID) {
	tx.Exec("DELETE FROM outbox WHERE kind = ? AND message = ?", int(DeliveryDraft), conversation[:])
}

// NewestReaction returns when the newest reaction on a message was made, 0 if there is none.
func (tx *Tx) NewestReaction(message ident.MessageID, author ident.AccountID) (at unixms.Time) {
	tx.Query("SELECT coalesce(max(at), 0) FROM reactions WHERE message = ? AND author = ?",
		[]any{message[:], author[:]}, func(s *sqlite3.Stmt) bool {
			at = timeOf(s, 0)
			return false
		})
	return at
}
