package stories

import (
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/internal/transport/rpc"
)

// The stranger shares the users' address, as behind carrier NAT.
func TestUsersAreServedWhileAStrangerFloodsTheNode(t *testing.T) {
	testenv.Extended(t)
	club(t, func(t *testing.T, w *swarmtest.World) {
		alice, bob := invited(t, w, "alice"), invited(t, w, "bob")
		alice.knows(t, bob)
		bob.knows(t, alice)
		talk(t, alice, bob, "before")
		alice.stop()
		alice.cfg.DialUDP = nil // so that the call needs a connection too
		alice.reopen(t)
		out, in := alice.talksTo(t, bob)
		go chatter(out)

		node := w.Nodes()[0]
		var flood []*rpc.Conn
		for range 400 {
			conn, err := rpc.Connect(patient(t), node.ID, []string{node.ClientAddr}, w.Net.Host("alice").DialContext)
			must(t, "connect", err)
			defer conn.Close()
			flood = append(flood, conn)
		}
		time.Sleep(time.Second)
		held := 0
		for _, conn := range flood {
			if conn.Alive() {
				held++
			}
		}
		register := admission.Change{Verb: admission.Register, Cluster: w.ClusterFile().ID}.Sign(bob.sharedKey(t))
		served := 0
		for range 1500 {
			if rpc.Enroll(patient(t), flood[len(flood)-1], register) == nil {
				served++
			}
		}
		if _, _, err := rpc.FetchDirectory(patient(t), flood[len(flood)-1], 0); held > 256 || served > 1100 || err == nil {
			t.Errorf("the stranger holds %d connections, made %d calls, and then got %v; want at most 256 and 1100, "+
				"and a refusal", held, served, err)
		}

		nextAudio(t, in)
		out.Hangup()
		alice.stop()
		alice.reopen(t)
		talk(t, alice, bob, "meanwhile")
	})
}
