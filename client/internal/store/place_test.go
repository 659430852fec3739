package store

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/ncruces/go-sqlite3"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/internal/unixms"
)

// TestGroupsAreReadInTheOrderOfTheirMailbox: two devices that sent at the same time saw different orders of
// arrival.
func TestGroupsAreReadInTheOrderOfTheirMailbox(t *testing.T) {
	group, direct := groupID(1).String(), ident.AccountID{ident.AccountType, 1}.String()
	for _, tc := range []struct {
		conversation string
		q            Query
		after        bool // the first that came
		want         string
	}{
		{group, Query{}, false, "20 30 40 0a 0b"},
		{group, Query{Newest: true, Limit: 3}, false, "40 0a 0b"},
		{group, Query{Limit: 2}, false, "20 30"},
		{group, Query{}, true, "0a 20 40 0b"},
		{direct, Query{}, true, "0a 20 40 0b"},
	} {
		db := fresh(t)
		var got []string
		must(t, db.Update(func(tx *Tx) error {
			for _, text := range []string{"30", "0a", "20", "40", "0b"} { // by arrival; "0.": not there yet
				m := newMessage(1, text)
				m.Conversation = tc.conversation
				m.SentAt = tx.AfterUnsent(m.Conversation, m.SentAt)
				fmt.Sscanf(text, "%d", &m.MailboxSeq)
				tx.AddMessage(m)
				if tc.after && text == "30" {
					tc.q.After = m.Seq
				}
			}
			tc.q.Conversation = tc.conversation
			all, err := tx.Messages(tc.q)
			for _, m := range all {
				got = append(got, m.Text)
			}
			return err
		}))
		if s := strings.Join(got, " "); s != tc.want {
			t.Errorf("%.2s with %+v: got %s, want %s", tc.conversation, tc.q, s, tc.want)
		}
	}
}

// TestDirectMessageOrderIsIndependentOfArrival: two devices of an account learn of the same messages in any
// order.
func TestDirectMessageOrderIsIndependentOfArrival(t *testing.T) {
	testenv.Slow(t)
	peer := ident.AccountID{ident.AccountType, 1}
	said := func(text string, sentAt, storedAt unixms.Time, seq envelope.Seq) *Message {
		m := newMessage(1, text)
		m.Mine, m.SentAt, m.StoredAt, m.MailboxSeq = seq == 0, sentAt, storedAt, seq
		return m
	}
	want := []*Message{
		said("question", 100_000, 100_030, 0),
		said("answer, by a node whose clock is behind", 100_001, 99_000, 1),
		said("written long ago, sent now", 5_000, 101_000, 2),
		said("stored with it", 6_000, 101_000, 3),
		said("ours, written offline", 102_000, 900_000, 0),
		said("theirs, meanwhile", 102_500, 103_000, 4),
		said("from a clock that is far ahead", 700_000, 104_000, 5),
		said("ours, below it", 109_001, 109_000, 0),
	}
	random := testenv.Rand(t)
	for range 20 {
		db := fresh(t)
		must(t, db.Update(func(tx *Tx) error {
			for _, i := range random.Perm(len(want)) {
				m := *want[i]
				tx.AddMessage(&m)
			}
			for _, q := range []Query{{}, {Conversation: peer.String()}} {
				all, err := tx.Messages(q)
				if err != nil || !slices.EqualFunc(all, want, func(a Message, b *Message) bool { return a.ID == b.ID }) {
					t.Fatalf("%+v: got %v, %v, want %q first", q, all, err, want[0].Text)
				}
			}
			last, ok := tx.Conversation(peer.String(), 0, 1)
			if !ok || last.Last.Text != want[len(want)-1].Text {
				t.Fatalf("last: got %q, want %q", last.Last.Text, want[len(want)-1].Text)
			}
			if at := tx.After(peer.String(), 50_000); at != 109_002 {
				t.Fatalf("what is written next: got %d, want it below the last", at)
			}
			return tx.Err()
		}))
	}
}

func TestUnsentGroupMessagesOfOneMomentHaveOneOrder(t *testing.T) {
	group := groupID(1).String()
	// Two devices each write five messages within a millisecond, and then learn of the other's.
	devices := []*DB{fresh(t), fresh(t)}
	var written [2][]Message
	for i, db := range devices {
		must(t, db.Update(func(tx *Tx) error {
			for n := range 5 {
				m := Message{ID: ident.MessageID{byte(9 - n), byte(i)}, Conversation: group, Mine: true,
					Text: string(rune('a' + 2*n + i)), SentAt: tx.AfterUnsent(group, 100_000)}
				tx.AddMessage(&m)
				written[i] = append(written[i], m)
			}
			return tx.Err()
		}))
	}
	for i, db := range devices {
		must(t, db.Update(func(tx *Tx) error {
			for _, m := range written[1-i] {
				tx.AddMessage(&m)
			}
			got := ""
			for q := (Query{Conversation: group, Limit: 1}); ; {
				page, err := tx.Messages(q)
				if err != nil || len(page) == 0 {
					break
				}
				got += page[0].Text
				q.Beyond = page[0].Seq
			}
			if want := "abcdefghij"; got != want {
				t.Errorf("device %d: got the order %s, want %s", i, got, want)
			}
			if at := tx.AfterUnsent(group, 1000); at != 1000 {
				t.Errorf("after the clock was corrected: got the time %d, want 1000", at)
			}
			return tx.Err()
		}))
	}
}

func TestNewestOfAGroupAreFoundByIndex(t *testing.T) {
	db := fresh(t)
	must(t, db.View(func(tx *Tx) error {
		tx.Query("EXPLAIN QUERY PLAN SELECT id FROM messages WHERE conversation = ? AND conversation "+
			">= '03' AND conversation < '04' ORDER BY mailbox_seq = 0 DESC, mailbox_seq DESC, "+
			"seq DESC LIMIT 20", []any{groupID(1).String()},
			func(s *sqlite3.Stmt) bool {
				if step := s.ColumnText(3); !strings.Contains(step, "messages_in_groups") {
					t.Errorf("got plan %q, want the index messages_in_groups alone", step)
				}
				return true
			})
		return tx.Err()
	}))
}
