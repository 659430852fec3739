package groups

import "testing"

func TestDeprecatedDelegatesListsOpenInvitations(t *testing.T) {
	b, alice := foundForm(t, 1, FormPublic)
	first := b.door(t, alice, 1, 0)
	b.door(t, alice, 1, 0)
	both := alice.Delegates()
	if len(both) != 2 || both[0].Serial >= both[1].Serial {
		t.Fatalf("got %+v, want two delegations in order", both)
	}
	b.commit(t, alice, Change{Kind: KindRevokeInvite, Serial: first.Serial})
	if got := alice.Delegates(); len(got) != 1 || got[0].Key != both[1].Key {
		t.Errorf("after a revocation: got %+v, want the second delegation", got)
	}
}
