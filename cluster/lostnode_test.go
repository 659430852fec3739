package cluster

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// Two of five nodes are gone for good, with two of a swarm's three replicas.
func TestSwarmReturnsToThreeCopiesInAnyOrderOfCommands(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	for _, order := range []string{"signers accept remove", "accept signers remove",
		"signers remove accept"} {
		ways := map[string]func(*testNode){"refuse": (*testNode).crash, "are silent": unplug}
		for machines, lose := range ways {
			t.Run(order+", machines "+machines, func(t *testing.T) {
				t.Parallel()
				testenv.Bubble(t, func(t *testing.T) { loseTwoOfFive(t, lose, strings.Fields(order)) })
			})
		}
	}
}

func unplug(n *testNode) {
	host, _, _ := strings.Cut(n.cfg.PeerAddr, ":")
	for _, other := range n.c.nodes {
		from, _, _ := strings.Cut(other.cfg.PeerAddr, ":")
		n.c.network.Cut(from, host)
	}
	n.crash()
}

func loseTwoOfFive(t *testing.T, lose func(*testNode), steps []string) {
	c := prepareCluster(t, 5, 5, func(_ int, c *Config) { c.Swarms = 1 })
	for _, n := range c.nodes {
		n.start()
	}
	c.waitReady()
	first, m := c.nodes[0], newMailbox("alice")
	replicas := c.replicasOf(m)
	m.genesis(t, replicas[0].node)
	for i := range 10 {
		m.send(t, replicas[0].node, i)
	}
	time.Sleep(time.Second)
	at := max(0, slices.Index(replicas, first)) // the first node stays, as orders are given there
	last := replicas[at]
	var gone []ident.NodeID
	for _, n := range slices.Delete(replicas, at, at+1) {
		gone = append(gone, n.node.ID())
		lose(n)
	}
	time.Sleep(15 * time.Second)
	if !slices.ContainsFunc(first.node.Status(t.Context()).Problems, func(p Problem) bool {
		return strings.HasPrefix(p.What, "swarm 1 has no leader") && strings.HasSuffix(p.What, " --lost`")
	}) {
		t.Errorf("got problems %q, want the command that recovers the swarm",
			first.node.Status(t.Context()).Problems)
	}
	for _, step := range steps {
		switch step {
		case "signers":
			first.waitSigned(first.change(SignerChange{Remove: gone}))
		case "accept":
			if _, err := last.node.AcceptCopy(t.Context(), 1, false); err != nil {
				t.Fatal(err)
			}
		case "remove":
			for _, id := range gone {
				if err := c.order(Order{Verb: Remove, Node: id}); err != nil {
					t.Fatal(err)
				}
			}
		}
		time.Sleep(10 * time.Second)
	}
	waitFor(t, first.node, func(d *directory.Directory) bool {
		return atRest(d) && hosts(d, gone[0])+hosts(d, gone[1]) == 0 && len(d.Swarms[0].Replicas) == 3
	}, "three copies")
	m.sendUntilDone(t, last.node, 10)
	time.Sleep(10 * time.Second)
	c.holds(t, m, 11)
}
