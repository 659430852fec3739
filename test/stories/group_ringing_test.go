package stories

import (
	"errors"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/client/call"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// groupRings checks that devices know of one group call, and whether it rings.
func groupRings(t *testing.T, when string, want bool, devices ...*device) {
	t.Helper()
	time.Sleep(3 * time.Second)
	for _, d := range devices {
		rooms, err := d.GroupCalls(patient(t))
		if err != nil || len(rooms) != 1 || rooms[0].Rings != want {
			t.Errorf("%s: %s has the rooms %+v, %v, want one with Rings %v", when, d.cfg.Label, rooms, err, want)
		}
	}
}

func TestContactsGroupCallRingsUntilItIsTakenDeclinedOrOld(t *testing.T) {
	testenv.Extended(t)
	withCallers(t, 3, shortLink, func(t *testing.T, w *swarmtest.World, alice, bob *device) {
		group, all := alice.gathers(t, w, bob, 1)
		carol, phone := all[2], bob.link(t, w, "phone")
		phone.sees(t, group, "in", joined(3))
		a := alice.calls(t, group)
		bob.next(t, "ringing", func(e client.Event) bool { return e.Text == client.CallRoomRings && *e.Group == group })
		groupRings(t, "at first", true, bob, phone, carol)
		groupRings(t, "the caller", false, alice)
		b := bob.calls(t, group)
		groupRings(t, "joined", false, bob, phone)
		a.Hangup()
		groupRings(t, "the caller has left", false, carol)
		b.Hangup()
		time.Sleep(time.Second)

		a = alice.calls(t, group)
		groupRings(t, "the next call", true, bob, phone)
		must(t, "decline", phone.Group(group).DeclineCall(patient(t)))
		groupRings(t, "declined", false, bob, phone)
		if err := bob.Group(group).DeclineCall(patient(t)); !errors.Is(err, fault.NotFound) {
			t.Errorf("decline again: got %v, want NotFound", err)
		}
		carol.stop()
		carol.reopen(t)
		groupRings(t, "after a restart", true, carol)
		select {
		case <-carol.CallChanged():
		case <-time.After(time.Minute):
			t.Error("the end of the ringing was not announced")
		}
		groupRings(t, "after a minute", false, carol)
		a.Hangup()
		time.Sleep(time.Second)

		phone.stop()
		carol.calls(t, group)
		groupRings(t, "no contact", false, bob)
		alice.knows(t, carol)
		bob.knows(t, carol)
		groupRings(t, "a new contact", true, alice, bob)
		must(t, "mute", bob.Conversation(group).Mute(patient(t), client.Forever()))
		must(t, "turn calls off", alice.SetSetting(patient(t), "calls", false))
		groupRings(t, "muted, or calls are off", false, alice, bob)
		must(t, "unmute", bob.Conversation(group).Mute(patient(t), time.Time{}))
		time.Sleep(time.Minute)
		phone.reopen(t)
		groupRings(t, "fetched late", false, phone)
	})
}

func TestLargeAndPublicGroupsDoNotRing(t *testing.T) {
	testenv.Extended(t)
	withCallers(t, 3, shortLink, func(t *testing.T, w *swarmtest.World, alice, bob *device) {
		public := alice.invites(t, client.GroupPublic, bob)
		bob.sees(t, public, "in", joined(2))
		a := alice.calls(t, public)
		groupRings(t, "public", false, bob)
		a.Hangup()

		group, all := alice.gathers(t, w, bob, call.MaxParticipants-1)
		alice.calls(t, group)
		groupRings(t, "nine members", false, bob)
		must(t, "remove", alice.Group(group).Remove(patient(t), all[2].id()))
		groupRings(t, "eight members", true, bob)
	})
}
