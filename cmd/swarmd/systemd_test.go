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

// A clone that kept restarting would take over with its old disk when the original reboots.
func TestSystemdDoesNotRestartAClone(t *testing.T) {
	unit, err := os.ReadFile("../../deploy/systemd/swarmd.service")
	if err != nil {
		t.Fatal(err)
	}
	final := regexp.MustCompile(`(?m)^RestartPreventExitStatus=(.*)`).FindStringSubmatch(string(unit))
	exit := cli.Describe(runError(node.Config{}, node.ErrClone)).Exit
	if final == nil || !slices.Contains(strings.Fields(final[1]), strconv.Itoa(exit)) {
		t.Errorf("a clone exits %d, but the unit has %q", exit, final)
	}
}
