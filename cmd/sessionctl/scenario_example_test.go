//go:build unix

package main

import (
	"os/exec"
	"regexp"
	"testing"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestScenarioInShell(t *testing.T) {
	testenv.Extended(t)
	if _, err := exec.LookPath("jq"); err != nil {
		t.Skip("there is no jq")
	}
	// TestMain has put this program on the path, as sessionctl.
	out, err := exec.CommandContext(t.Context(), "../../examples/scenario.sh", testCluster(t)).CombinedOutput()
	want := regexp.MustCompile(`they differ in: .*messages.*\nphone and laptop agree\n$`)
	if err != nil || !want.Match(out) {
		t.Errorf("got %v and:\n%s\nwant a match of %s", err, out, want)
	}
}
