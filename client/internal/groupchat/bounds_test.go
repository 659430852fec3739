package groupchat

import (
	"slices"
	"testing"

	"github.com/starling-swarm/starling/cluster/clustertest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// A device keeps the keys of 255 generations.
func TestMemberWhoMissed260GenerationsReadsTheFirst(t *testing.T) {
	testenv.Long(t)
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		all, id := band(t, m, 2)
		alice, bob := all[0], all[1]
		bob.idle(t)
		bob.stop()
		alice.say(t, id, "first")
		alice.generations(t, id, 260)
		alice.say(t, id, "last")
		bob = bob.reopen(t)
		bob.message(t, "last")
		if got, want := bob.said(t, id), []string{"first", "last"}; !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

// A newcomer looks for the slots of its invitation in the last 30 generations.
func TestInviteeWhoMissed35GenerationsJoins(t *testing.T) {
	testenv.Slow(t)
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		all := friends(t, m, 2)
		alice, bob := all[0], all[1]
		id := alice.group(t, "band").ID
		bob.idle(t)
		bob.stop()
		alice.add(t, id, bob)
		alice.generations(t, id, 10)
		alice.say(t, id, "middle")
		alice.generations(t, id, 25)
		alice.say(t, id, "last")
		bob = bob.reopen(t)
		bob.message(t, "last")
		bob.idle(t)
		if got, want := bob.said(t, id), []string{"middle", "last"}; !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}
