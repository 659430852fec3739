package member

import (
	"reflect"
	"testing"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// Profiles store pending changes under the names of the struct's fields, so renaming one changes the format.
func TestFrozenPendingChange(t *testing.T) {
	const rejoining = "055866666666666666666666666666666666666666666666666666666666666666"
	id, err := ident.ParseAccountID(rejoining)
	if err != nil {
		t.Fatal(err)
	}
	got, err := DecodePending([]byte(`{"Change":"AQ==","Info":{},"Seed":"Ag==","Generation":3,"Leave":true,` +
		`"Revoke":4,"Refused":5,"KeepBans":true,"Rejoining":["` + rejoining + `"]}`))
	want := PendingChange{Change: []byte{1}, Info: &Info{}, Seed: []byte{2}, Generation: 3, Leave: true, Revoke: 4,
		Refused: 5, KeepBans: true, Rejoining: []ident.AccountID{id}}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
}

func TestCauseOfAChangeDoesNotNameTheChangeAgain(t *testing.T) {
	inner := fault.New(fault.Limited, "store envelope", "the mailbox is full")
	for want, cause := range map[string]error{
		"the group's log does not come": fault.New(fault.Unavailable, "change group",
			"the group's log does not come"),
		"store envelope: the mailbox is full": fault.Wrap(fault.Unavailable, "change group", inner),
		inner.Error():                         inner,
	} {
		if got := FailureText(cause); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
