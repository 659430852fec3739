package groups

import (
	"crypto/rand"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/ident"
)

func TestSharedInvitationKeepsItsEncodingAndNeedsAnAdmin(t *testing.T) {
	eachForm(t, func(t *testing.T, form Form) {
		b, alice := foundForm(t, 1, form)
		bob := newUser(t, 2)
		ch, key, err := newInvite(rand.Reader, b.now.Add(time.Hour), 1, 0)
		if err != nil {
			t.Fatal(err)
		}
		ch.Invite.For = []Guest{{Account: bob.id}}
		if got, want := len(ch.encode()), 8+32+32+8+4+2+8+4+2+len(ident.AccountID{}); got != want {
			t.Errorf("got %d bytes, want the %d of the first release", got, want)
		}
		if ch, err = DecodeChange(ch.Encode()); err != nil { // as a device queued it
			t.Fatal(err)
		}
		b.commit(t, alice, ch)
		if _, err := Unmarshal(alice.Marshal()); err != nil {
			t.Errorf("state with the invitation: %v", err)
		}
		in := invitation(t, alice, ch.Invite.Serial, ch.Invite.SeedFor(key.key(), bob.id))
		// The zero key has a small order, so this proof verifies for some messages.
		for i := range 64 {
			a := &Addition{Member: &Member{Account: bob.id, Sign: [32]byte{byte(i)}}, proof: make([]byte, 64)}
			if alice.core.lets(&alice.core.invites[0], a) {
				t.Fatal("a guest without a key lets itself in")
			}
		}
		if !in.Bound || len(alice.Invited()) != 1 {
			t.Errorf("got bound %v and %d invited, want Bob invited", in.Bound, len(alice.Invited()))
		}
	})
}
