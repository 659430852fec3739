package main

import (
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/volume"
)

// A clone that kept restarting would take over with its old disk when the original reboots. An outgrown
// founder would accept mail at each start. An address may be missing only while the machine boots.
func TestSystemdRestartsANodeOnlyIfThatMayHelp(t *testing.T) {
	unit, err := os.ReadFile("../../deploy/systemd/swarmd.service")
	if err != nil {
		t.Fatal(err)
	}
	final := regexp.MustCompile(`(?m)^RestartPreventExitStatus=(.*)`).FindStringSubmatch(string(unit))
	for cause, restart := range map[error]bool{node.ErrClone: false, node.ErrOutgrown: false, node.ErrRemoved: false,
		fault.Unauthenticated: false, fault.Unavailable: true, node.ErrDisk: true, volume.ErrNoMapping: false} {
		exit := cli.Describe(runError(node.Config{}, cause)).Exit
		if final == nil || slices.Contains(strings.Fields(final[1]), strconv.Itoa(exit)) == restart {
			t.Errorf("%v: exits %d, but the unit has %q", cause, exit, final)
		}
	}
}
