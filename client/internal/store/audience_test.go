package store

import (
	"path/filepath"
	"testing"

	"github.com/starling-swarm/starling/internal/ident"
)

func TestAudienceIsKeptWhileAMessageMayBeRepeated(t *testing.T) {
	db, err := Open(filepath.Join(t.TempDir(), "store.db"), testKey)
	must(t, err)
	defer db.Close()
	a, b, c := ident.AccountID{1}, ident.AccountID{2}, ident.AccountID{3}
	must(t, db.Update(func(tx *Tx) error {
		pair, unused := tx.AudienceOf([]ident.AccountID{a, b}), tx.AudienceOf([]ident.AccountID{c})
		if again := tx.AudienceOf([]ident.AccountID{b, a}); again != pair {
			t.Errorf("the same accounts in another order: got the audience %d, want %d", again, pair)
		}
		tx.PutUndelivered(Undelivered{Delivery: Delivery{Body: []byte{}, Audience: pair}})
		tx.ForgetAudiences(0)
		if !tx.InAudience(pair, []ident.AccountID{b}) || tx.InAudience(pair, []ident.AccountID{a, c}) {
			t.Error("the audience of a tracked message has changed")
		}
		if tx.InAudience(unused, []ident.AccountID{c}) {
			t.Error("an audience that no message has is kept")
		}
		return tx.Err()
	}))
}

func TestAttemptNoticesThatItsDeliveryWasRedirected(t *testing.T) {
	db, err := Open(filepath.Join(t.TempDir(), "store.db"), testKey)
	must(t, err)
	defer db.Close()
	disowned, stranded := ident.GroupID{ident.GroupType, 1}, ident.GroupID{ident.GroupType, 2}
	must(t, db.Update(func(tx *Tx) error {
		attempt := Delivery{Kind: DeliveryGroup, Peer: disowned.Key(), Body: []byte{}}
		tx.AddDelivery(&attempt)
		if tx.Redirected(attempt) {
			t.Error("a new delivery counts as redirected")
		}
		tx.RedirectGroupDeliveries(disowned, stranded)
		if !tx.Redirected(attempt) {
			t.Error("the attempt at the former group does not count as redirected")
		}
		tx.DropDelivery(attempt.ID)
		if tx.Redirected(attempt) {
			t.Error("a delivery that is gone counts as redirected")
		}
		return tx.Err()
	}))
}

func TestMigrationKeepsTheHoldsOfGroups(t *testing.T) {
	path := filepath.Join(t.TempDir(), "store.db")
	old, err := openAs(path, testKey, 33)
	must(t, err)
	rows := []struct{ kind, note, want string }{
		{"lost", `{"Common":4,"Removed":[{"Account":"05aa","Joined":2},{"Account":"05bb","Joined":3}]}`, `["05aa","05bb"]`},
		{"continue", `{"Since":1,"Excluded":["05cc"]}`, `["05cc"]`},
		{"lost", `{"Common":4}`, ""},
		{"continue", "\xff", ""},
	}
	must(t, old.Update(func(tx *Tx) error {
		for i, row := range rows {
			tx.SetGroupTask(GroupTask{Group: ident.GroupID{byte(i)}, Kind: row.kind, Note: []byte(row.note)})
		}
		return tx.Err()
	}))
	must(t, old.Close())

	db, err := Open(path, testKey)
	must(t, err)
	defer db.Close()
	must(t, db.View(func(tx *Tx) error {
		for i, row := range rows {
			if got, _ := tx.GroupTask(ident.GroupID{byte(i)}, "revived"); string(got.Note) != row.want {
				t.Errorf("%s %q: got the revived accounts %q, want %q", row.kind, row.note, got.Note, row.want)
			}
		}
		return tx.Err()
	}))
}
