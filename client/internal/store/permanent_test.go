package store

import (
	"testing"

	"github.com/starling-swarm/starling/internal/ident"
)

func TestOnlyTheDeletionsOfUsersArePermanent(t *testing.T) {
	must(t, fresh(t).Update(func(tx *Tx) error {
		for i, tt := range []struct {
			name      string
			kind      ChangeKind
			byTimer   bool
			permanent bool
		}{
			{"for everyone", ChangeDelete, false, true},
			{"for the account", ChangeRemoval, false, true},
			{"by a timer", ChangeRemoval, true, false},
			{"a pin", ChangePin, false, false},
		} {
			c := Change{Message: ident.MessageID{byte(i + 1)}, Kind: tt.kind, Conversation: "c", At: 5}
			if tt.byTimer {
				c.Change = c.Message
			}
			sum, planned := tx.SumDeletions(6), len(tx.PlanDeletions(6))
			tx.AddChange(c, 5)
			summed, sent := tx.SumDeletions(6) != sum, len(tx.PlanDeletions(6)) > planned
			tx.ForgetChanges(100)
			kept := len(tx.Changes(c.Message, c.Author)) > 0
			if summed != tt.permanent || sent != tt.permanent || kept != tt.permanent {
				t.Errorf("%s: got compared %v, sent %v and kept %v, want %v", tt.name, summed, sent, kept, tt.permanent)
			}
		}
		if got := tx.SumDeletions(5); got != 0 {
			t.Errorf("before all deletions: got the sum %x, want 0", got)
		}
		return tx.Err()
	}))
}

func TestFloodOfDeletionsDisplacesOnlyItsOwn(t *testing.T) {
	must(t, fresh(t).Update(func(tx *Tx) error {
		const end = 2 * maxForEveryone
		elsewhere := Change{Message: ident.MessageID{1}, Kind: ChangeDelete, Conversation: "other", At: 1}
		removal := Change{Message: ident.MessageID{2}, Kind: ChangeRemoval, Conversation: "flooded", At: 1}
		mark := Change{Message: ident.MessageID{3}, Kind: ChangeDelete, Conversation: "flooded", At: 1}
		tx.AddMessage(&Message{ID: mark.Message, Conversation: mark.Conversation, Deleted: true})
		kept := []Change{elsewhere, removal, mark}
		for _, c := range kept {
			tx.AddChange(c, 1)
		}
		tx.Exec("WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ?) INSERT INTO changes "+
			"SELECT unhex(printf('%032x', i)), zeroblob(33), 2, 'flooded', 1 + i, zeroblob(16), x'', 1 FROM n", maxForEveryone+100)
		sum := tx.SumDeletions(end)
		tx.ForgetChanges(end)
		if got := tx.SumDeletions(end); got != sum {
			t.Errorf("got the sum %x, want %x as on a device that has not forgotten the surplus yet", got, sum)
		}
		if got, want := len(tx.changedMessages()), maxForEveryone+2; got != want {
			t.Errorf("got %d deletions, want %d", got, want)
		}
		for _, c := range kept {
			if len(tx.Changes(c.Message, c.Author)) == 0 {
				t.Errorf("%+v was forgotten", c)
			}
		}
		return tx.Err()
	}))
}
