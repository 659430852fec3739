package store

import (
	"slices"
	"testing"

	"github.com/starling-swarm/starling/internal/ident"
)

func TestOnlyAccountsWithChangesAreSelected(t *testing.T) {
	alice, bob, carol, dave := ident.AccountID{5, 1}, ident.AccountID{5, 2}, ident.AccountID{5, 3}, ident.AccountID{5, 4}
	must(t, fresh(t).Update(func(tx *Tx) error {
		for _, id := range []ident.AccountID{alice, carol, dave} {
			tx.AddContactChange(id, ContactChange{At: 1, OldName: "old", NewName: "new"})
		}
		got := tx.WithContactChanges([]ident.AccountID{carol, bob, alice})
		if want := []ident.AccountID{carol, alice}; !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
		return nil
	}))
}
