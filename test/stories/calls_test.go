package stories

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/client/call"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

const shortLink = 5 * time.Millisecond

func TestAllDevicesRingAndTheFirstAnswerStopsTheRest(t *testing.T) {
	withCallers(t, 3, shortLink, func(t *testing.T, w *swarmtest.World, alice, bob *device) {
		laptop := alice.link(t, w, "laptop")
		phone, tablet := bob.link(t, w, "phone"), bob.link(t, w, "tablet")
		time.Sleep(5 * time.Second)
		out := alice.calls(t, bob.id())
		first, second, idle := bob.rings(t), phone.rings(t), tablet.rings(t)
		time.Sleep(time.Second)
		if info := out.Info(); info.State != call.Calling || !info.Rings || !first.Info().Relay.IsZero() {
			t.Errorf("while it rings: got %+v, and the callee has relay %v", info, first.Info().Relay)
		}
		must(t, "answer", first.Answer(call.Options{}))
		time.Sleep(4 * shortLink)
		must(t, "answer too", second.Answer(call.Options{}))
		ends(t, idle, call.Elsewhere, time.Second)
		select { // their mails take different paths
		case <-first.Done():
			first, second = second, first
		case <-time.After(time.Second):
		}
		ends(t, second, call.Elsewhere, time.Second)
		active(t, out, first)
		time.Sleep(65*time.Second - time.Since(out.Info().ConnectedAt))
		first.Hangup()
		ends(t, out, call.HungUp, 100*time.Millisecond)
		haveRows(t, bob.id(), []string{"Outgoing voice call, 1:05"}, alice, laptop)
		haveRows(t, alice.id(), []string{"Incoming voice call, 1:05"}, bob, phone, tablet)

		out = alice.calls(t, bob.id())
		idle = tablet.rings(t)
		phone.rings(t).Hangup()
		ends(t, out, call.Declined, time.Second)
		ends(t, idle, call.Declined, time.Second)
		haveRows(t, bob.id(), []string{"Outgoing voice call, 1:05", "Outgoing voice call, declined"}, alice,
			laptop)
		haveRows(t, alice.id(), []string{"Incoming voice call, 1:05", "Incoming voice call, declined"}, bob,
			phone, tablet)
	})
}

func TestUnansweredCallsAreMissed(t *testing.T) {
	testenv.Extended(t)
	withCallers(t, 3, shortLink, func(t *testing.T, w *swarmtest.World, alice, bob *device) {
		const missed, unanswered = "Missed voice call", "Outgoing voice call, no answer"
		out, in := alice.calls(t, bob.id()), bob.rings(t)
		out.Hangup()
		ends(t, out, call.Cancelled, time.Second)
		ends(t, in, call.Missed, time.Second)

		// The callee is offline, and finds the invitation too old to ring.
		bob.stop()
		ends(t, alice.calls(t, bob.id()), call.NoAnswer, 61*time.Second)
		time.Sleep(time.Second)
		bob.reopen(t)
		bob.next(t, "a missed call", func(e client.Event) bool {
			if e.Kind == client.EventCall {
				t.Errorf("got the call event %q for an old invitation", e.Text)
			}
			return e.Kind == client.EventNotice
		})

		// The caller dies. The invitation still rings after the callee has restarted.
		alice.calls(t, bob.id())
		bob.rings(t)
		w.Net.Partition("alice")
		bob.stop()
		bob.reopen(t)
		ends(t, bob.rings(t), call.Missed, 61*time.Second)
		haveRows(t, alice.id(), []string{missed, missed, missed}, bob)
		haveRows(t, bob.id(), []string{unanswered, unanswered, unanswered}, alice)
		if c, err := bob.Conversation(alice.id()).Get(patient(t)); err != nil || c.Unread != 3 {
			t.Errorf("got %d unread, %v, want the 3 missed calls", c.Unread, err)
		}
	})
}

func TestDeviceWithoutHistoryIgnoresALateCallRecord(t *testing.T) {
	testenv.Extended(t)
	withCallers(t, 3, shortLink, func(t *testing.T, w *swarmtest.World, alice, bob *device) {
		laptop := alice.link(t, w, "laptop")
		time.Sleep(5 * time.Second)
		out := laptop.calls(t, bob.id())
		bob.rings(t)
		w.Net.Partition("laptop")
		laptop.writes(t, alice.id(), "a note") // the record waits behind it, and is encrypted after the link
		time.Sleep(10 * time.Second)
		out.Hangup()
		time.Sleep(2 * time.Minute)
		alice.KeepHistory(true)
		phone := alice.link(t, w, "phone")
		w.Net.Heal()
		time.Sleep(2 * time.Minute)
		haveRows(t, bob.id(), []string{"Outgoing voice call, no answer"}, alice, laptop)
		haveRows(t, bob.id(), nil, phone)
	})
}

func TestBusyDeviceStopsItsSiblings(t *testing.T) {
	testenv.Extended(t)
	withCallers(t, 3, shortLink, func(t *testing.T, w *swarmtest.World, alice, bob *device) {
		carol := create(t, w, "carol")
		bob.knows(t, carol)
		phone := bob.link(t, w, "phone")
		out, _ := alice.talksTo(t, bob)
		time.Sleep(5 * time.Second)
		ends(t, carol.calls(t, bob.id()), call.Busy, 3*time.Second)
		haveRows(t, carol.id(), []string{"Missed voice call"}, bob, phone)
		haveRows(t, bob.id(), []string{"Outgoing voice call, busy"}, carol)
		if phone.CurrentCall() != nil || out.Info().State != call.Active {
			t.Errorf("the phone still rings, or the first call is %s", out.Info().State)
		}
		if _, err := bob.StartCall(patient(t), carol.id(), call.Options{}); !errors.Is(err, fault.Exists) {
			t.Errorf("a second call: got %v, want Exists", err)
		}
		must(t, "block", bob.Contact(alice.id()).Block(patient(t)))
		ends(t, out, call.HungUp, time.Second)
	})
}

func TestCallsInBothDirectionsBecomeOne(t *testing.T) {
	testenv.Extended(t)
	withCallers(t, 3, shortLink, func(t *testing.T, w *swarmtest.World, alice, bob *device) {
		phone := bob.link(t, w, "phone")
		a, b := alice.calls(t, bob.id()), bob.calls(t, alice.id())
		active(t, a, b)
		if x, y := a.Info(), b.Info(); x.ID != y.ID || x.Outgoing == y.Outgoing || x.Relay == y.Relay {
			t.Fatalf("got %+v and %+v, want the two ends of one call on two relays", x, y)
		}
		understood(t, 2*time.Second, a, b)
		a.Hangup()
		rows := map[bool][]string{true: {"Outgoing voice call, 0:04"}, false: {"Incoming voice call, 0:04"}}
		haveRows(t, bob.id(), rows[a.Info().Outgoing], alice)
		haveRows(t, alice.id(), rows[b.Info().Outgoing], bob, phone)
	})
}

func TestStrangersAndBlockedAccountsNeverRingAndLearnNothing(t *testing.T) {
	testenv.Extended(t)
	withCallers(t, 3, shortLink, func(t *testing.T, w *swarmtest.World, alice, bob *device) {
		stranger, blocked := create(t, w, "stranger"), create(t, w, "blocked")
		bob.knows(t, blocked)
		must(t, "block", bob.Contact(blocked.id()).Block(patient(t)))
		unheard := func(callers ...*device) {
			var all []*client.Call
			for _, d := range callers {
				all = append(all, d.calls(t, bob.id()))
			}
			time.Sleep(10 * time.Second)
			for i, c := range all {
				if info := c.Info(); bob.CurrentCall() != nil || info.State != call.Calling || info.Rings {
					t.Errorf("%s has %+v, want no sign of the callee", callers[i].cfg.Label, info)
				}
				c.Hangup()
			}
		}
		unheard(stranger, blocked)
		must(t, "turn calls off", bob.SetSetting(patient(t), "calls", false))
		unheard(alice)
		haveRows(t, alice.id(), []string{"Missed voice call"}, bob)
		if all, err := bob.Messages(patient(t), client.Filter{}); err != nil || len(all) != 1 {
			t.Errorf("got %d rows, %v, want only the contact's", len(all), err)
		}
	})
}

// mute is media that negotiates and never sends a packet.
type mute struct{ call.Session }

func (m mute) Open(call.Link) (call.Session, error) { return m, nil }
func (mute) Close() error                           { return nil }

func (mute) Answer(_ context.Context, offer string) (string, error) { return offer, nil }

func TestCallThatCannotConnectSaysWhichPartFailed(t *testing.T) {
	testenv.Extended(t)
	withCallers(t, 3, shortLink, func(t *testing.T, w *swarmtest.World, alice, bob *device) {
		const limit = 11 * time.Second
		out, in := alice.calls(t, bob.id()), bob.rings(t)
		must(t, "answer", in.Answer(call.Options{Media: mute{}}))
		ends(t, in, call.NoMedia, limit)
		<-out.Done()
		haveRows(t, bob.id(), []string{"Outgoing voice call, did not connect"}, alice)

		out, in = alice.calls(t, bob.id()), bob.rings(t)
		w.Net.Partition("alice")
		must(t, "answer", in.Answer(call.Options{}))
		ends(t, in, call.NoPeer, limit)
		out.Hangup()
		w.Net.Heal()

		time.Sleep(20 * time.Second)
		alice.calls(t, bob.id())
		in = bob.rings(t)
		w.Net.Partition("bob")
		must(t, "answer", in.Answer(call.Options{}))
		ends(t, in, call.NoRelay, limit)
	})
}
