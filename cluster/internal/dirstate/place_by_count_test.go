package dirstate

import (
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/starling-swarm/starling/internal/directory"
)

// The digest is the result of this test at b187518. Each directory has the digest of the one before, so it covers every
// decision.
func TestClusterWithOlderNodesDecidesAsTheirRelease(t *testing.T) {
	const want = "2ca2e5eeb731bb4b4ceb3ad5eb7f00d7"
	random, all := rand.New(rand.NewPCG(1, 2)), sha256.New()
	labels := func(n *directory.Node) {
		n.Zone, n.Operator = "abc"[:random.IntN(4)], "abc"[:random.IntN(4)]
		n.Weight, n.PeerAddr = uint16(50<<random.IntN(4)), fmt.Sprintf("host%d:1", random.IntN(9))
		n.Announce(directory.CharterProtocol)
	}
	for nodes := 3; nodes < 9; nodes++ {
		f := testFile(t, 3)
		w := &town{State: New(f), f: f, serial: begin, signed: 3}
		apply(t, w.State, Encode(&Found{Now: begin, Expect: uint16(nodes), Swarms: uint16(3 * nodes), Replication: 3}))
		for i := range nodes {
			apply(t, w.State, register(f, i, 1, labels))
		}
		for range 25 {
			some := random.IntN(len(w.nodes))
			switch random.IntN(6) {
			case 0:
				w.joins(len(w.nodes), labels)
			case 1:
				w.order(Order{Verb: Drain + Verb(random.IntN(3)), Node: idOf(some)})
			case 2:
				w.misses(some)
			case 3:
				w.order(Order{Verb: Split, Slots: Transfer{From: w.swarms[some].ID}})
			default:
				w.rests(t)
			}
			fmt.Fprint(all, w.WantedSigners())
		}
		all.Write(w.Snapshot())
	}
	if got := fmt.Sprintf("%x", all.Sum(nil)[:16]); got != want {
		t.Errorf("got digest %s, want %s", got, want)
	}
}
