package store

import (
	"testing"

	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

func TestSumsFollowEveryChangeAndReadOnlyItsHour(t *testing.T) {
	const hours = 200
	end := unixms.Time((hours + 1) * hourMS)
	var messages []*Message
	for hour := range hours {
		m := newMessage(1, "text")
		m.SentAt = unixms.Time(hour*hourMS + 1)
		messages = append(messages, m)
	}
	m := messages[7]
	change := func(kind ChangeKind, at unixms.Time) Change {
		return Change{Message: m.ID, Author: m.Sender, Kind: kind, Conversation: m.Conversation, Stamp: Stamp{At: at}}
	}
	react := func(at unixms.Time) Reaction {
		return Reaction{Message: m.ID, Author: m.Sender, Emoji: "👍", Conversation: m.Conversation, Stamp: Stamp{At: at}}
	}
	steps := []struct {
		name  string
		stale int
		do    func(tx *Tx)
	}{
		{"add", hours, func(tx *Tx) {
			for _, m := range messages {
				tx.AddMessage(m)
			}
		}},
		{"edit", 1, func(tx *Tx) { tx.AddChange(change(ChangeEdit, end), end) }},
		{"edit again", 1, func(tx *Tx) { tx.AddChange(change(ChangeEdit, end+1), end) }},
		{"react", 1, func(tx *Tx) { tx.React(react(5)) }},
		{"react again", 1, func(tx *Tx) { tx.React(react(6)) }},
		{"state", 1, func(tx *Tx) {
			m.State = StateRead
			tx.SaveMessage(m)
		}},
		{"move", 2, func(tx *Tx) {
			m.SentAt += hourMS
			tx.SetPosition(m)
		}},
		{"delete", 2, func(tx *Tx) { tx.AddChange(change(ChangeDelete, end-1), end) }},
		{"remove", 1, func(tx *Tx) { tx.RemoveMessage(m) }},
		{"expire", 1, func(tx *Tx) {
			m.Placed = m.SentAt
			tx.RemoveForGood(m, end)
		}},
		{"forget", 1, func(tx *Tx) { tx.ForgetChanges(end + 1) }},
	}
	db := fresh(t)
	var last uint64
	for _, step := range steps {
		must(t, db.Update(func(tx *Tx) error {
			step.do(tx)
			if got := tx.RefreshSums(0); got != step.stale {
				t.Errorf("%s: got %d hours read, want %d", step.name, got, step.stale)
			}
			if got := tx.RefreshSums(0); got != 0 {
				t.Errorf("%s: got %d hours read without a change, want 0", step.name, got)
			}
			sum := tx.Sum(1, end)
			if want := tx.readSum(1, end); sum != want || sum == last {
				t.Errorf("%s: got the sum %x, want %x, which differs from the last one, %x", step.name, sum, want, last)
			}
			last = sum
			return tx.Err()
		}))
	}
}

func TestChangesOfAbsentMessagesDoNotCount(t *testing.T) {
	must(t, fresh(t).Update(func(tx *Tx) error {
		tx.AddChange(Change{Message: ident.MessageID{1}, Kind: ChangeEdit, Stamp: Stamp{At: 5}}, 5)
		tx.React(Reaction{Message: ident.MessageID{1}, Stamp: Stamp{At: 5}})
		tx.RefreshSums(0)
		if sum, refs := tx.Sum(0, hourMS), tx.PlanSpan(0, hourMS); sum != 0 || len(refs) != 0 {
			t.Errorf("got the sum %x and %d records, want none", sum, len(refs))
		}
		return tx.Err()
	}))
}
