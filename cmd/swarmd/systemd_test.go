package main

import (
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/node"
)

// A clone that kept restarting would take over with its old disk when the original reboots. An outgrown
// founder would accept mail at each start.
func TestSystemdDoesNotRestartAClone(t *testing.T) {
	unit, err := os.ReadFile("../../deploy/systemd/swarmd.service")
	if err != nil {
		t.Fatal(err)
	}
	final := regexp.MustCompile(`(?m)^RestartPreventExitStatus=(.*)`).FindStringSubmatch(string(unit))
	for _, cause := range []error{node.ErrClone, node.ErrOutgrown} {
		exit := cli.Describe(runError(node.Config{}, cause)).Exit
		if final == nil || !slices.Contains(strings.Fields(final[1]), strconv.Itoa(exit)) {
			t.Errorf("%v: exits %d, but the unit has %q", cause, exit, final)
		}
	}
}
