package store

import (
	"encoding/hex"
	"math"
	"strings"
	"testing"

	"github.com/ncruces/go-sqlite3"
	"pgregory.net/rapid"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/unixms"
)

// TestUnreadAreCountedByTheIndex wants no message read to count those that are unread, nor all of a
// conversation to start timers.
func TestUnreadAreCountedByTheIndex(t *testing.T) {
	db := fresh(t)
	must(t, db.Update(func(tx *Tx) error {
		tx.countUnread(&ConversationRow{ID: "05"}, 1)
		tx.StartTimers("05", 1, 1)
		return tx.Err()
	}))
	for begin, index := range map[string]string{"SELECT count(*)": "COVERING INDEX messages_by_mailbox",
		"UPDATE messages SET expires_at": "messages_with_timer"} {
		found := false
		must(t, db.View(func(tx *Tx) error {
			for sql := range db.stmts {
				if strings.HasPrefix(sql, begin) {
					tx.Query("EXPLAIN QUERY PLAN "+sql, nil, func(s *sqlite3.Stmt) bool {
						found = found || strings.Contains(s.ColumnText(3), index)
						return true
					})
				}
			}
			return tx.Err()
		}))
		if !found {
			t.Errorf("%s ... does not use the %s", begin, index)
		}
	}
}

// BenchmarkConversations lists the conversations of a profile with 100,000 messages, all read and all unread,
// and marks one as read.
func BenchmarkConversations(b *testing.B) {
	db := fresh(b)
	fill(b, db)
	must(b, db.Update(func(tx *Tx) error {
		tx.Exec("UPDATE messages SET mailbox_seq = seq")
		return tx.Err()
	}))
	for name, upTo := range map[string]envelope.Seq{"read": math.MaxInt64, "unread": 0} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				must(b, db.View(func(tx *Tx) error {
					all := tx.ConversationTimes()
					if len(all) != 20 {
						b.Fatalf("%d conversations, want 20", len(all))
					}
					for id := range all {
						tx.Conversation(id, upTo, 1)
					}
					return tx.Err()
				}))
			}
		})
	}
	b.Run("timers", func(b *testing.B) {
		for b.Loop() {
			must(b, db.UpdateLazy(func(tx *Tx) error {
				tx.StartTimers(newMessage(7, "").Conversation, math.MaxInt64, unixms.Time(1))
				return tx.Err()
			}))
		}
	})
}

func TestUnreadCountsFollowEveryChange(t *testing.T) {
	db := fresh(t)
	place := rapid.SampledFrom([]envelope.Seq{0, 1, 4095, 4096, 4097, 8192, 1 << 41})
	rapid.Check(t, func(rt *rapid.T) {
		must(t, db.UpdateLazy(func(tx *Tx) error {
			flag := func(name string) bool { return rapid.IntRange(0, 3).Draw(rt, name) == 3 }
			m := newMessage(1, "text")
			m.Conversation, m.MailboxSeq = "05", place.Draw(rt, "place")
			m.Mine, m.Notice, m.Mentioned = flag("mine"), flag("notice"), flag("mentioned")
			tx.AddMessage(m)
			m.Deleted, m.MailboxSeq = flag("deleted"), place.Draw(rt, "later place")
			tx.SaveMessage(m)
			tx.SetMailboxPosition(m)
			tx.SetMentioned(m.Seq, flag("mentioned after an edit"))
			if flag("another goes") {
				tx.Exec("DELETE FROM messages WHERE seq = (SELECT min(seq) FROM messages)")
			}
			all, err := tx.Messages(Query{})
			read, unread, mentions := place.Draw(rt, "read up to"), 0, 0
			for _, m := range all {
				if !m.Mine && !m.Notice && !m.Deleted && m.MailboxSeq > read {
					unread++
					if m.Mentioned {
						mentions++
					}
				}
			}
			if got, _ := tx.Conversation("05", read, 1); got.Unread != unread || got.Mentions != mentions {
				rt.Errorf("got %d unread with %d mentions, want %d with %d", got.Unread, got.Mentions, unread, mentions)
			}
			return err
		}))
	})
	must(t, db.Update(func(tx *Tx) error {
		tx.Exec("DELETE FROM messages")
		if n := tx.Exec("DELETE FROM message_counts"); n > 0 {
			t.Errorf("%d counts tell of a conversation that is gone", n)
		}
		return nil
	}))
}

func TestNoMessageIsPlacedAfterTheTimeOfItsConversation(t *testing.T) {
	db := fresh(t)
	at := rapid.Map(rapid.IntRange(0, 1<<20), func(ms int) unixms.Time { return unixms.Time(ms) })
	rapid.Check(t, func(rt *rapid.T) {
		must(t, db.UpdateLazy(func(tx *Tx) error {
			m := newMessage(1, "text")
			m.Conversation, m.Mine = hex.EncodeToString(m.ID[:]), rapid.Bool().Draw(rt, "mine")
			m.SentAt, m.StoredAt = at.Draw(rt, "sent"), at.Draw(rt, "stored")
			tx.AddMessage(m)
			tx.CorrectPosition(m.Sender, m.ID, 0, at.Draw(rt, "stored after all"),
				at.Draw(rt, "sent after all"))
			row, _ := tx.Conversation(m.Conversation, 0, 1)
			if got := tx.ConversationTimes()[m.Conversation]; got < row.Last.Placed {
				rt.Errorf("got %d, want %d at least", got, row.Last.Placed)
			}
			return tx.Err()
		}))
	})
}

// A message that has disappeared must not tell with whom somebody spoke, or when.
func TestTimeOfAConversationGoesWithItsMessages(t *testing.T) {
	must(t, fresh(t).UpdateLazy(func(tx *Tx) error {
		older, newer := newMessage(1, "older"), newMessage(2, "newer")
		newer.Conversation = older.Conversation
		older.SentAt, older.StoredAt, newer.SentAt, newer.StoredAt = 1<<20, 1<<20, 1<<30, 1<<30
		tx.AddMessage(older)
		tx.AddMessage(newer)
		tx.RemoveMessage(newer)
		if got := tx.ConversationTimes()[older.Conversation]; got < older.SentAt || got >= newer.SentAt {
			t.Errorf("without the newer message: got %d, want the minute of %d", got, older.SentAt)
		}
		tx.RemoveMessage(older)
		if got := tx.ConversationTimes(); len(got) != 0 {
			t.Errorf("without messages: got %v, want no times", got)
		}
		return tx.Err()
	}))
}
