package groupchat

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/cluster/clustertest"
	"github.com/starling-swarm/starling/internal/ident"
)

func TestAdminThatWasAwayChangesTheCurrentMembership(t *testing.T) {
	for name, c := range map[string]struct {
		change func(ctx context.Context, admin *device, id ident.GroupID, member ident.AccountID) error
		want   func(View) bool
	}{
		"remove": {
			func(ctx context.Context, admin *device, id ident.GroupID, member ident.AccountID) error {
				return admin.Remove(ctx, id, Remove, member)
			},
			members(2),
		},
		"promote": {
			func(ctx context.Context, admin *device, id ident.GroupID, member ident.AccountID) error {
				return admin.SetRole(ctx, id, member, RoleAdmin)
			},
			func(v View) bool {
				return !slices.ContainsFunc(v.Members, func(m Member) bool { return m.Role != RoleAdmin })
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, func(t *testing.T, m *clustertest.Mailboxes) {
				all, id := band(t, m, 3)
				alice, bob, carol := all[0], all[1], all[2]
				ok(t, "promote", alice.SetRole(patient(t), id, bob.id(), RoleAdmin))
				bob.idle(t)
				bob.stop()
				ok(t, "remove", alice.Remove(patient(t), id, Remove, carol.id()))
				carol.in(t, id, "Carol is out", status(Removed))
				alice.let(t, id, carol)

				bob = bob.reopen(t)
				ok(t, name, c.change(patient(t), bob, id, carol.id()))
				alice.in(t, id, "the change applies", c.want)
			})
		})
	}
}

func TestSyncWaitsForTheGroupsToStart(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		all, id := band(t, m, 2)
		alice, bob := all[0], all[1]
		bob.stop()
		alice.say(t, id, "hello")
		bob.cfg.late = time.Second
		bob = bob.reopen(t)
		bob.sync(t)
		if !slices.ContainsFunc(bob.messages(t, id), func(m store.Message) bool { return m.Text == "hello" }) {
			t.Error("the sync has not fetched the message")
		}
	})
}
