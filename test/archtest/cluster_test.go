package archtest

import (
	"testing"
)

// clusterParts lists the packages below cluster/internal from the bottom up.
var clusterParts = []part{
	{"disk", nil, "the disk's monitor does not know what is stored"},
	{"gossip", nil, "gossip decides nothing"},
	{"statemachine", nil, "the rules of mailboxes are pure"},
	{"dirstate", nil, "the rules of the directory are pure"},
	{"consensus", []string{"disk"}, "Raft does not know what it replicates"},
	{"consensus/liar", nil, "a faulty peer shares no code with a correct one"},
	{"mailstore", []string{"disk", "statemachine"}, "storage does not know how commands are ordered"},
	{"mailstore/storetest", []string{"statemachine", "mailstore"}, "the suite needs no Raft"},
	{"dirview", nil, "everything else reads the directory"},
	{"peers", []string{"dirview"}, "connections do not depend on what they carry"},
	{"clock", []string{"dirview", "peers"}, "the time depends only on the peers' clocks"},
	{"supervisor", []string{"disk", "consensus", "mailstore", "dirview", "peers", "clock"},
		"it supervises any kind of Raft group"},
	{"swarm", []string{"disk", "consensus", "mailstore", "statemachine", "dirstate", "dirview", "peers",
		"clock", "supervisor"}, "swarms reach the directory's service through an interface"},
	{"dirservice", []string{"disk", "consensus", "statemachine", "dirstate", "dirview", "peers", "clock",
		"supervisor"}, "the directory does not depend on the replicas that it places"},
}

func TestClusterPartsPointDown(t *testing.T) {
	const dir = "cluster/internal"
	pointDown(t, sourceImports, layer{dir, clusterParts})
	for _, p := range load(t) {
		if under(p.rel(), dir) && p.imports("cluster") {
			t.Errorf("%s imports cluster: pass it a Config with what it needs", p.rel())
		}
	}
}
