package stories

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/client/call"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// meshed waits until each call is connected to n others.
func meshed(t *testing.T, n int, within time.Duration, calls ...*client.Call) {
	t.Helper()
	for deadline := time.Now().Add(within); len(calls) > 0; time.Sleep(50 * time.Millisecond) {
		info, connected := calls[0].Info(), 0
		for _, p := range info.Participants {
			if p.State == call.Active {
				connected++
			}
		}
		if connected == n && len(info.Participants) == n {
			calls = calls[1:]
		} else if time.Now().After(deadline) {
			t.Fatalf("after %v got %+v, want %d active participants", within, info, n)
		}
	}
}

// gathers creates a group of d, bob and n more accounts, who know only d.
func (d *device) gathers(t *testing.T, w *swarmtest.World, bob *device, n int) (ident.GroupID, []*device) {
	others := []*device{bob}
	for i := range n {
		other := create(t, w, fmt.Sprint("member-", i))
		other.knows(t, d)
		others = append(others, other)
	}
	group := d.invites(t, client.GroupShared, others...)
	all := append([]*device{d}, others...)
	for _, member := range all {
		member.sees(t, group, "all are in", joined(len(all)))
	}
	return group, all
}

func TestGroupCallIsAMeshThatARemovedMemberLeavesAtOnce(t *testing.T) {
	withCallers(t, 3, shortLink, func(t *testing.T, w *swarmtest.World, alice, bob *device) {
		group, all := alice.gathers(t, w, bob, 1)
		carol, phone := all[2], bob.link(t, w, "phone")
		phone.sees(t, group, "in", joined(3))
		a := alice.calls(t, group)
		bob.next(t, "a room", func(e client.Event) bool { return e.Kind == client.EventCall })
		rooms, err := bob.GroupCalls(patient(t))
		if err != nil || len(rooms) != 1 || rooms[0].Members[0] != alice.id() || bob.CurrentCall() != nil {
			t.Fatalf("got the rooms %+v, %v, want Alice's, and no ringing", rooms, err)
		}
		b, c := bob.calls(t, group), carol.calls(t, group)
		meshed(t, 2, 5*time.Second, a, b, c)
		video := shows(t, 2, c, b)
		understood(t, 2*time.Second, c, a, b)
		if share := video(); share < 0.9 {
			t.Errorf("got %.2f of the frames", share)
		}

		moved := phone.calls(t, group)
		ends(t, b, call.Elsewhere, 3*time.Second)
		meshed(t, 2, 5*time.Second, moved, a, c)

		must(t, "remove", alice.Group(group).Remove(patient(t), carol.id()))
		meshed(t, 1, time.Second, a, moved)
		ends(t, c, call.Removed, 2*time.Second)
		if _, err := carol.StartCall(patient(t), group, call.Options{}); !errors.Is(err, fault.Denied) {
			t.Errorf("a removed member joins: got %v, want Denied", err)
		}
		a.Hangup()
		moved.Hangup()
		haveRows(t, group, []string{"Alice started a voice call"}, bob, phone)
		if rooms, err := bob.GroupCalls(patient(t)); err != nil || len(rooms) != 0 {
			t.Errorf("after the call got the rooms %+v, %v", rooms, err)
		}
	})
}

func TestGroupCallHoldsEightAndReconnects(t *testing.T) {
	testenv.Long(t)
	withCallers(t, 5, shortLink, func(t *testing.T, w *swarmtest.World, alice, bob *device) {
		group, all := alice.gathers(t, w, bob, call.MaxParticipants-1)
		var calls, admitted []*client.Call
		for _, d := range all { // at the same instant, so that only the mailbox's order decides
			calls = append(calls, d.calls(t, group))
		}
		time.Sleep(5 * time.Second)
		var late *device
		for i, c := range calls {
			if c.Info().Reason == call.Full {
				late = all[i]
			} else {
				admitted = append(admitted, c)
			}
		}
		if len(admitted) != call.MaxParticipants {
			t.Fatalf("%d were admitted, want %d", len(admitted), call.MaxParticipants)
		}
		meshed(t, 7, 10*time.Second, admitted...)
		understood(t, 2*time.Second, admitted[0], admitted[1:]...)
		if _, err := late.StartCall(patient(t), group, call.Options{}); !errors.Is(err, fault.Limited) {
			t.Errorf("the ninth joins: got %v, want Limited", err)
		}
		// Without trunks the connections between relays are lost, while everyone keeps their relay.
		for i := range 5 {
			w.Cut(i)
		}
		time.Sleep(35 * time.Second)
		for i := range 5 {
			w.Heal(i)
		}
		meshed(t, 7, time.Minute, admitted...)
		rows, err := late.Messages(patient(t), client.Filter{Conversation: group.String()})
		must(t, "read rows", err)
		if n := len(rows); rows[n-1].Notice.Call == nil || rows[n-2].Notice.Call != nil {
			t.Errorf("got the last rows %q and %q, want one of a call", rows[n-2].Text, rows[n-1].Text)
		}
	})
}

func TestGroupCallIsRejoinedAfterAnOutage(t *testing.T) {
	testenv.Extended(t)
	withCallers(t, 3, shortLink, func(t *testing.T, w *swarmtest.World, alice, bob *device) {
		group, _ := alice.gathers(t, w, bob, 0)
		a, b := alice.calls(t, group), bob.calls(t, group)
		meshed(t, 1, 10*time.Second, a, b)
		w.Net.Partition("bob")
		time.Sleep(80 * time.Second) // the others have given up on the connection, and on bob's presence
		if got := b.Info().State; got != call.Reconnecting {
			t.Errorf("during the outage the call is %s, want reconnecting", got)
		}
		w.Net.Heal()
		meshed(t, 1, time.Minute, a, b)
		understood(t, 2*time.Second, b, a)
	})
}
