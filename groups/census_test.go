package groups

import (
	"bytes"
	"reflect"
	"testing"

	"github.com/starling-swarm/starling/internal/ident"
)

func censusOfThree(t fataler) *Census {
	b, alice := found(t, 1)
	b.add(t, alice, 2)
	banned := b.add(t, alice, 3)
	b.commit(t, alice, Change{Kind: KindRemove, Ban: true, Targets: target(alice, banned.id)})
	return alice.Census([]ident.AccountID{accountOf(4)})
}

func TestCensusKeepsRolesGuestsAndBans(t *testing.T) {
	c := censusOfThree(t)
	got, err := DecodeCensus(c.Encode())
	if err != nil {
		t.Fatal(err)
	}
	want := []Listed{{Account: accountOf(4)}, {accountOf(1), Admin}, {accountOf(2), Plain}}
	if !reflect.DeepEqual(got.Members, want) || !reflect.DeepEqual(got.Banned, []ident.AccountID{accountOf(3)}) {
		t.Errorf("got %v and the bans %v, want %v and account 3", got.Members, got.Banned, want)
	}
	if record := got.Continuation(c.Group); !got.Info.Equal(&c.Info) || record.Head != c.Head || !record.FromCensus() {
		t.Errorf("got %+v, want %+v without keys", got, c)
	}
}

// Members follow a census whose roster is their own, so it must cover every account that gets an invitation.
func TestRosterOfACensusCoversItsGuests(t *testing.T) {
	c := censusOfThree(t)
	for _, same := range []bool{false, true} {
		got, err := DecodeCensus(c.Encode())
		if err != nil {
			t.Fatal(err)
		}
		if (got.Roster == c.Roster) != same {
			t.Errorf("with %d accounts: got the group's roster %t, want %t", len(c.Members), !same, same)
		}
		c.Members = c.Members[1:]
	}
}

func FuzzDecodeCensus(f *testing.F) {
	f.Add(censusOfThree(f).Encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		if c, err := DecodeCensus(b); err == nil && !bytes.Equal(c.Encode(), b) {
			t.Errorf("%x encodes as %x", b, c.Encode())
		}
	})
}
