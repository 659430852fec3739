package client_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/fault"
)

// The device may learn of its revocation only while the first change waits. After so long an absence that change begins
// with a sync of its own mailbox, which can never succeed.
func TestGroupChangesOnARevokedDeviceFail(t *testing.T) {
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		alice, _ := create(t, cluster, "Alice")
		bob, _ := create(t, cluster, "Bob")
		old := linkByInvite(t, cluster, alice, "old")
		approve(t, alice, bob)
		id := alice.group(t, "walkers").ID
		alice.let(t, id, bob)
		begun := old.in(t, id, "Bob is a member", isMember(bob.id())).Generation
		expires := time.Now().Add(20 * 24 * time.Hour)
		other := bob.groupOf(t, "runners", client.GroupPublic).ID
		link, err := bob.Group(other).CreateLink(patient(t), expires, 1, 0)
		must(t, err)
		old.stop()
		must(t, alice.Device(old.Account().Device).Revoke(patient(t)))
		nextGeneration(t, id, begun, alice, bob)
		alice.stop()
		bob.stop()
		time.Sleep(15 * 24 * time.Hour)
		old = old.reopen(t)

		denied := func(what string, err error) {
			t.Helper()
			if !errors.Is(err, fault.Denied) || !strings.Contains(err.Error(), "revoked") {
				t.Errorf("%s: got %v, want that the device was revoked", what, err)
			}
		}
		g, info := old.Group(id), client.GroupInfo{Name: new("hikers")}
		_, err = g.CreateLink(patient(t), expires, 1, 0)
		denied("create link", err)
		denied("revoke link", g.RevokeLink(patient(t), 1))
		denied("rekey", g.Rekey(patient(t)))
		denied("set info", g.SetInfo(patient(t), info))
		denied("set role", g.SetRole(patient(t), bob.id(), client.RoleAdmin))
		denied("remove", g.Remove(patient(t), bob.id()))
		denied("approve", g.Approve(patient(t), bob.id(), 0))
		denied("accept", g.Accept(patient(t)))
		denied("decline", g.Decline(patient(t)))
		denied("leave", g.Leave(patient(t)))
		denied("disband", g.Disband(patient(t)))
		_, err = old.JoinGroup(patient(t), link.Link)
		denied("join", err)
		_, err = old.CreateGroup(patient(t), info, client.GroupPublic)
		denied("create", err)
	})
}
