package groupchat

import (
	"crypto/rand"
	"sync/atomic"
	"testing"

	"github.com/starling-swarm/starling/cluster/clustertest"
	"github.com/starling-swarm/starling/groups"
)

func TestAdminYieldsBetweenWaitingRequests(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		const waiting = 60
		alice := create(t, m)
		bob := create(t, m)
		id := alice.group(t, "open evening").ID
		in := bob.invitationAt(t, alice.link(t, id, waiting, 0))
		alice.kill()
		for range waiting { // one transaction discards all requests for a member
			keys, err := groups.NewKeys(rand.Reader)
			ok(t, "draw keys", err)
			bob.askAs(t, in, alice.id(), keys)
		}
		var yields atomic.Int32
		alice.cfg.pace.Yield = func() { yields.Add(1) }
		alice = alice.reopen(t)
		alice.unasked(t, id)
		if got := yields.Load(); got < waiting {
			t.Errorf("got %d yields, want one for each of the %d requests", got, waiting)
		}
	})
}
