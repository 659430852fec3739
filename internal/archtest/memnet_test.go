package archtest

import (
	"slices"
	"testing"
)

func TestWhatStandsInForAClusterIsForTests(t *testing.T) {
	for _, p := range load(t) {
		simulates := p.rel() == "internal/swarmtest" || p.rel() == parts+"/wan"
		if !simulates && slices.Contains(p.Imports, module+"/internal/memnet") {
			t.Errorf("%s imports internal/memnet: programs reach nodes through real sockets", p.rel())
		}
		if slices.Contains(p.Imports, module+"/internal/hostile") {
			t.Errorf("%s imports internal/hostile: only tests put a liar into a node", p.rel())
		}
		if slices.Contains(p.Imports, module+"/cluster/clustertest") {
			t.Errorf("%s imports cluster/clustertest: programs keep mailboxes on nodes", p.rel())
		}
	}
}
