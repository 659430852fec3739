package client_test

import (
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// floodNotes stores more notes to the admins than their pool keeps.
func floodNotes(t *testing.T, loot client.Loot, by *device) {
	t.Helper()
	must(t, loot.Flood(t.Context(), by.Client, envelope.GroupLeaves, 1100, 2<<10))
}

// Bob fills all that a member can write to, and a stolen device of Alice fills her own mailbox.
func TestFullMailboxesStopNoAdmin(t *testing.T) {
	testenv.Extended(t)
	for _, form := range []client.GroupForm{client.GroupShared, client.GroupOwnKeys, client.GroupPublic} {
		t.Run(string(form), func(t *testing.T) {
			withSmallMailboxes(t, func(t *testing.T, m mailboxes, alice, bob *device, words string) {
				carol, _ := create(t, m, "Carol")
				befriend(t, alice, carol)
				id := alice.groupOf(t, "club", form).ID
				alice.add(t, id, bob, carol)
				alice.in(t, id, "its members", members(3))
				bob.in(t, id, "its members", members(3))
				must(t, alice.Group(id).SetRole(patient(t), bob.id(), client.RoleAdmin))
				open, err := alice.Group(id).CreateLink(patient(t), time.Now().Add(wholeDay), 10, 0)
				must(t, err)
				thief := floodAs(t, m, link(t, m, alice, words, "stolen"))
				alice.stop()
				thief.fillAll()
				loot := bob.Steal(id)
				for _, size := range []int{64 << 10, 1 << 10, 16} {
					must(t, loot.Flood(t.Context(), bob.Client, envelope.GroupMail, 100, size))
				}
				must(t, loot.Flood(t.Context(), bob.Client, envelope.GroupPush, 5000, 16))
				floodNotes(t, loot, bob)
				alice = alice.reopen(t)
				time.Sleep(time.Second)

				club := alice.Group(id)
				must(t, club.RevokeLink(patient(t), open.Serial))
				must(t, club.SetRole(patient(t), bob.id(), client.RoleMember))
				must(t, club.Rekey(patient(t)))
				must(t, club.Ban(patient(t), bob.id()))
				carol.in(t, id, "Bob's removal", members(2))
				must(t, club.Remove(patient(t), carol.id()))
				must(t, club.ClearMailbox(patient(t)))
				must(t, club.Disband(patient(t)))
			})
		})
	}
}

// While the admin is offline, the thief pushes the note that asks for new keys out of the group's mailbox.
func TestFloodOfNotesKeepsNoRevokedDeviceInAGroup(t *testing.T) {
	testenv.Extended(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		must(t, m.SetLimit("mailbox-bytes", smallMailbox))
		bob, stolen, alice, id := robbed(t, m)
		loot := stolen.Steal(id)
		stolen.stop()
		alice.stop()
		must(t, bob.Device(stolen.Account().Device).Revoke(patient(t)))
		time.Sleep(10 * time.Minute)
		floodNotes(t, loot, bob)
		alice.reopen(t)
		time.Sleep(time.Hour + time.Minute)
		if g, err := bob.Group(id).Get(t.Context()); err != nil || g.Exposed {
			t.Errorf("got exposed %v, %v, want new keys", g.Exposed, err)
		}
		if err := loot.Read(patient(t), bob.Client); err == nil {
			t.Error("the thief still reads the group")
		}
	})
}
