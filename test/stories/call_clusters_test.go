package stories

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client/call"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/hostile"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestCallOnOneNodeWarnsAboutPrivacy(t *testing.T) {
	club(t, func(t *testing.T, w *swarmtest.World) {
		alice, bob := invited(t, w, "alice"), invited(t, w, "bob")
		bob.knows(t, alice)
		out, in := alice.talksTo(t, bob)
		understood(t, 2*time.Second, out, in)
		if notes := out.Info().Notes; len(notes) != 3 {
			t.Errorf("got the notes %q, want those on the guard, the mailbox and the shared relay", notes)
		}
		out.Hangup()

		// A ticket needs a circuit, and so an admission.
		ends(t, in, call.HungUp, 2*time.Second)
		revoke(t, w, "alice", "left the club")
		time.Sleep(10 * time.Second)
		if again, err := alice.StartCall(patient(t), alice.id(), call.Options{}); err == nil {
			ends(t, again, call.NoRelay, 30*time.Second)
		}
	})
}

// withoutCalls runs a story on five nodes, of which some relay no calls.
func withoutCalls(t *testing.T, off int, story func(t *testing.T, w *swarmtest.World, alice, bob *device)) {
	testenv.Slow(t)
	cfg := node.EmbeddedConfig{Nodes: 5, Swarms: 1, NoCalls: off}
	swarmtest.Bubble(t, cfg, func(t *testing.T, w *swarmtest.World) {
		alice, bob := create(t, w, "alice"), create(t, w, "bob")
		bob.knows(t, alice)
		story(t, w, alice, bob)
	})
}

func TestNodesWithoutCallsAreSkipped(t *testing.T) {
	withoutCalls(t, 4, func(t *testing.T, w *swarmtest.World, alice, bob *device) {
		if out, _ := alice.talksTo(t, bob); out.Info().Relay != w.Nodes()[4].ID {
			t.Errorf("got the relay %s, want the only node with calls", out.Info().Relay.Short())
		}
	})
}

func TestClusterWithoutCallsSaysSo(t *testing.T) {
	testenv.Extended(t)
	withoutCalls(t, 5, func(t *testing.T, _ *swarmtest.World, alice, bob *device) {
		out := alice.calls(t, bob.id())
		ends(t, out, call.NoRelay, 15*time.Second)
		if cause := out.Info().Cause; cause == nil || !strings.Contains(cause.Error(), "no node") {
			t.Errorf("got the cause %v, want that no node relays calls", cause)
		}
	})
}

func TestReplayedInvitationDoesNotRing(t *testing.T) {
	testenv.Extended(t)
	liar := &hostile.Liar{}
	cfg := node.EmbeddedConfig{Swarms: 1, Storage: liar.Storage}
	swarmtest.Bubble(t, cfg, func(t *testing.T, w *swarmtest.World) {
		alice, bob := create(t, w, "alice"), create(t, w, "bob")
		bob.knows(t, alice)
		time.Sleep(10 * time.Second)
		var invitation atomic.Pointer[envelope.Envelope]
		liar.AllLie(hostile.Lie{Push: func(e envelope.Envelope) []envelope.Envelope {
			if e.Namespace == envelope.Inbox {
				invitation.CompareAndSwap(nil, &e)
			}
			return []envelope.Envelope{e}
		}})
		out, in := alice.calls(t, bob.id()), bob.rings(t)
		in.Hangup()
		ends(t, out, call.Declined, time.Second)
		time.Sleep(5 * time.Second)

		// The nodes deliver it as new mail, while it is still young enough to ring.
		liar.AllLie(hostile.Lie{Push: func(e envelope.Envelope) []envelope.Envelope {
			e.Body = invitation.Load().Body
			return []envelope.Envelope{e}
		}})
		alice.stored(t, alice.writes(t, bob.id(), "to be replaced"))
		time.Sleep(2 * time.Second)
		if c := bob.CurrentCall(); c != nil || liar.Told() == 0 {
			t.Errorf("got the call %v after %d replays, want none after at least one", c, liar.Told())
		}
		haveRows(t, alice.id(), []string{"Incoming voice call, declined"}, bob)
	})
}
