package groupchat

import (
	"testing"

	"github.com/starling-swarm/starling/client/internal/inbox"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/cluster/clustertest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

func TestGroupIDAloneIsNoCredential(t *testing.T) {
	testenv.Slow(t)
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		alice, bob, mallory := create(t, m), create(t, m), create(t, m)
		approve(t, alice, bob)
		id := alice.group(t, "club").ID
		alice.let(t, id, bob)

		ok(t, "judge", alice.core.View(func(tx *store.Tx) error {
			g, err := alice.member.Get(tx, id)
			if err != nil {
				return err
			}
			for name, body := range map[string]*bodyv1.Body{
				"rejoin request": {Kind: &bodyv1.Body_GroupReturn{GroupReturn: &bodyv1.GroupReturn{GroupId: id[:], Request: []byte{1}}}},
				"invitation":     {Kind: &bodyv1.Body_GroupInvitation{GroupInvitation: &bodyv1.GroupInvitation{GroupId: id[:]}}},
				"take-over": {Kind: &bodyv1.Body_GroupInvitation{
					GroupInvitation: &bodyv1.GroupInvitation{Predecessor: g.State.Welcome()}}},
			} {
				if alice.NamesUnlisted(tx, &inbox.Claim{Sender: mallory.id(), Body: body}) {
					t.Errorf("a stranger's %s has a credential", name)
				}
			}
			if alice.Lists(tx, mallory.id()) {
				t.Error("a stranger is listed")
			}
			if !alice.Lists(tx, bob.id()) {
				t.Error("a member is not listed")
			}
			return tx.Err()
		}))
	})
}
