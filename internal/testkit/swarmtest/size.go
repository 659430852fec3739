package swarmtest

import (
	"testing"

	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// onFiveNodes says that one in so many tests of clients runs on five nodes, outside a long run.
const onFiveNodes = 8

// ForClients returns the cluster for a test that is not about nodes, and so must pass on any number of them. That is one
// node, which takes half the processor time of five. The seed picks a sample of such tests that get five, where replicas
// lag and paths have three hops.
//
// One node asks for the default proofs of work, so a test that claims a username should lower name-stamp-bits.
func ForClients(t testing.TB) node.EmbeddedConfig {
	if testenv.Picked(t, onFiveNodes) {
		t.Logf("seed %d gives %s five nodes", testenv.Seed(), t.Name())
		return node.EmbeddedConfig{Nodes: 5}
	}
	return node.EmbeddedConfig{Nodes: 1}
}
