package store

import (
	"math"
	"testing"

	"github.com/starling-swarm/starling/internal/envelope"
)

func TestClearingALongConversationLeavesNothingOfIt(t *testing.T) {
	const cleared = forgetBatch + 50
	must(t, fresh(t).Update(func(tx *Tx) error {
		var m *Message
		for i := range cleared + 1 {
			m = newMessage(1, "text")
			m.MailboxSeq = envelope.Seq(i + 1)
			tx.AddMessage(m)
			tx.React(Reaction{Message: m.ID, Author: m.Sender, Emoji: "👍", Conversation: m.Conversation})
		}
		if got := tx.Clear(m.Conversation, cleared, math.MaxInt64, math.MaxInt64); got != cleared {
			t.Errorf("got %d messages cleared, want %d", got, cleared)
		}
		for table, want := range map[string]int64{"messages": 1, "reactions": 1, "gone": cleared} {
			if got := tx.Exec("DELETE FROM " + table); got != want {
				t.Errorf("got %d rows in %s, want %d", got, table, want)
			}
		}
		return nil
	}))
}
