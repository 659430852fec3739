package groupchat

import (
	"slices"
	"testing"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/cluster/clustertest"
)

// The marker exists only while a join by link is pending, so no recorded profile has one.
func TestFrozenReservedInvitation(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		alice, bob := create(t, m), create(t, m)
		id := alice.group(t, "walkers").ID
		link, err := bob.linkInvitation(patient(t), alice.link(t, id, 1, 0).Link)
		ok(t, "fetch link", err)
		alice.add(t, id, bob)
		bob.in(t, id, "invited", status(Invited))
		ok(t, "update", bob.core.Update(func(tx *store.Tx, fx *core.Effects) error {
			g, err := bob.get(tx, id)
			if err != nil {
				return err
			}
			tx.SetGroupTask(store.GroupTask{Group: id, Kind: "reserve", Due: store.Held,
				Note: slices.Concat([]byte{0, 0, 0, 0, 0, 0, 1, 2}, g.Invitation)})
			g.Status, g.Invitation = string(Waiting), link
			err = bob.joinEnded(tx, fx, g, "the link has expired")
			if Status(g.Status) != Invited || g.Since != 258 {
				t.Errorf("got %s since %d, want invited since 258", g.Status, g.Since)
			}
			return err
		}))
		ok(t, "accept", bob.Accept(patient(t), id))
		bob.in(t, id, "joined", status(Joined))
	})
}
