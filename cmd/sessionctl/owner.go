package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/clictx"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/volume"
)

// homelessCommands write nothing into the home, like harmlessCommands.
var homelessCommands = []string{"__completeNoDesc", "bench", "completion", "demo", "e2e", "man"}

// checkHomeOwner refuses root the home of another user, who could not read the profiles, contexts and launchers that root would add.
// Root may still make a home of its own in any directory that it names.
func (a *app) checkHomeOwner(cmd *cobra.Command) error {
	noun, _, _ := strings.Cut(commandName(cmd), " ")
	if slices.Contains(harmlessCommands, noun) || slices.Contains(homelessCommands, noun) {
		return nil
	}
	dir := a.ProfileDir()
	for dir != filepath.Dir(dir) {
		if _, err := os.Stat(dir); err == nil {
			break
		}
		if dir == a.ProfilesDir() && a.Home != clictx.DefaultHome() {
			return nil
		}
		dir = filepath.Dir(dir)
	}
	owner, locked := volume.LocksOut(dir, dir)
	if !locked {
		return nil
	}
	return cli.Fail("use "+a.Home, fault.New(fault.Denied, "",
		"it belongs to user %d, who could not read what root writes there: run the command as that user, as with sudo -u '#%d'",
		owner, owner))
}
