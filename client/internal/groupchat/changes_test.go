package groupchat

import (
	"reflect"
	"testing"

	"github.com/starling-swarm/starling/internal/ident"
)

// Profiles store pending changes under the names of the struct's fields, so renaming one changes the format.
func TestFrozenPendingChange(t *testing.T) {
	const rejoining = "055866666666666666666666666666666666666666666666666666666666666666"
	id, err := ident.ParseAccountID(rejoining)
	if err != nil {
		t.Fatal(err)
	}
	got, err := decodePending([]byte(`{"Change":"AQ==","Info":{},"Seed":"Ag==","Generation":3,"Leave":true,` +
		`"Revoke":4,"Refused":5,"KeepBans":true,"Rejoining":["` + rejoining + `"]}`))
	want := pendingChange{Change: []byte{1}, Info: &Info{}, Seed: []byte{2}, Generation: 3, Leave: true, Revoke: 4,
		Refused: 5, KeepBans: true, Rejoining: []ident.AccountID{id}}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
}
