package store

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/ncruces/go-sqlite3"

	"github.com/starling-swarm/starling/internal/envelope"
)

func TestMessagesAroundOneOfAGroupAreItsNeighbours(t *testing.T) {
	group := groupID(1).String()
	must(t, fresh(t).Update(func(tx *Tx) error {
		for i, position := range []envelope.Seq{30, 0, 20, 30, 40, 0, 10, 30, 0} {
			m := newMessage(1, fmt.Sprint(i))
			m.Conversation, m.MailboxSeq = group, position
			tx.AddMessage(m)
		}
		seqs := func(q Query) (out []int64) {
			q.Conversation = group
			found, err := tx.Messages(q)
			must(t, err)
			for _, m := range found {
				out = append(out, m.Seq)
			}
			return out
		}
		all := seqs(Query{})
		for i, seq := range all {
			for _, c := range []struct {
				q    Query
				want []int64
			}{
				{Query{UpTo: seq}, all[:i+1]},
				{Query{UpTo: seq, Newest: true, Limit: 3}, all[max(0, i-2) : i+1]},
				{Query{Beyond: seq}, all[i+1:]},
				{Query{Beyond: seq, Limit: 3}, all[i+1 : min(len(all), i+4)]},
			} {
				if got := seqs(c.q); !slices.Equal(got, c.want) {
					t.Errorf("%+v: got %v, want %v", c.q, got, c.want)
				}
			}
		}
		return nil
	}))
}

// The app makes these queries for each window of a thread.
func TestWindowCostsLessThanItsConversation(t *testing.T) {
	const messages = 600
	for _, conversation := range []string{groupID(1).String(), newMessage(1, "").Conversation} {
		db := fresh(t)
		must(t, db.Update(func(tx *Tx) error {
			var middle *Message
			for i := range messages {
				m := newMessage(1, fmt.Sprint(i))
				m.Conversation, m.MailboxSeq = conversation, envelope.Seq(1+i)
				m.SentAt = m.SentAt.Add(time.Duration(i) * time.Second)
				tx.AddMessage(m)
				if i == messages/2 {
					middle = m
				}
			}
			steps := func() (sum int) {
				for _, s := range db.stmts {
					sum += s.Status(sqlite3.STMTSTATUS_VM_STEP, true)
				}
				return sum
			}
			steps()
			for name, q := range map[string]Query{
				"earlier": {UpTo: middle.Seq, Newest: true, Limit: 2},
				"later":   {Beyond: middle.Seq, Limit: 2},
				"quoted":  {IDPrefix: middle.ID.String(), Sender: &middle.Sender, Limit: 1},
			} {
				q.Conversation = conversation
				found, err := tx.Messages(q)
				if n := steps(); err != nil || len(found) != q.Limit || n > 2*messages {
					t.Errorf("%s in %.2s: got %d messages in %d steps, %v; want %d in at most %d", name, conversation,
						len(found), n, err, q.Limit, 2*messages)
				}
			}
			tx.Pinned(conversation)
			if n := steps(); n > messages {
				t.Errorf("pinned in %.2s: got %d steps, want at most %d", conversation, n, messages)
			}
			return nil
		}))
	}
}
