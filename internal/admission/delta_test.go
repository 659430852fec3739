package admission

import (
	"bytes"
	"strings"
	"testing"
)

// checkDelta checks that a small delta leads from one roster to the other.
func checkDelta(t testing.TB, from, to *Roster) {
	t.Helper()
	before, delta := from.Encode(), from.Delta(to)
	got, err := from.Patch(delta)
	if err != nil || !bytes.Equal(got.Encode(), to.Encode()) || !bytes.Equal(from.Encode(), before) {
		t.Fatalf("got %+v, %v, want %+v and the base intact", got, err, to)
	}
	if len(delta) > 2<<10 {
		t.Errorf("got a delta of %d bytes, want at most 2 KiB", len(delta))
	}
}

func TestChangesOfManyRecordsHaveSmallDeltas(t *testing.T) {
	c := newClub(t)
	for i := range invitationsPerUser {
		c.Invitations = append(c.Invitations, Invitation{Key: Key{1, byte(i)}, By: alice.Public(),
			Label: strings.Repeat("x", MaxText)})
	}
	c.want(nil, c.change(Revoke, alice, c.now).Sign(admin))
	for i := range MaxInvitations / 2 {
		c.Invitations = append(c.Invitations, Invitation{Key: Key{2, byte(i), byte(i >> 8)}})
	}
	c.invite(admin, 1, nil) // which drops the expired ones
}

func FuzzDelta(f *testing.F) {
	c := newClub(f)
	c.invite(alice, 1, nil)
	base := c.Roster
	c.want(nil, c.change(Revoke, alice, c.now).Sign(admin))
	delta := base.Delta(c.Roster)
	f.Add(delta)
	f.Add(delta[:len(delta)-1])
	f.Fuzz(func(t *testing.T, delta []byte) {
		next, err := base.Patch(delta)
		if err != nil {
			return
		}
		if again, err := base.Patch(base.Delta(next)); err != nil || !bytes.Equal(again.Encode(), next.Encode()) {
			t.Fatalf("got %+v, %v, want %+v", again, err, next)
		}
		if _, err := next.Patch(delta); err == nil {
			t.Fatal("a delta applies twice")
		}
	})
}
