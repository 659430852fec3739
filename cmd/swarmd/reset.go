package main

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/text/plain"
)

func (a *app) resetCommand() *cobra.Command {
	var file string
	var yes bool
	c := &cobra.Command{
		Use: "reset", Short: "Move this machine's node aside, to create, join or restore again",
		Long: `Moves the node's keys, configuration and data into directories named before-reset-TIME, and
deletes nothing. If systemd runs the node, it is stopped first. The cluster is not told: remove
the node there with "swarmd node remove".`,
		Example: "  sudo swarmd reset\n  swarmd reset --yes --config ./node/swarmd.yaml",
		Args:    cobra.NoArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return a.reset(cmd, file, yes) },
	}
	configFlag(c, &file)
	c.Flags().BoolVar(&yes, "yes", false, "do not ask for confirmation")
	return c
}

func (a *app) reset(cmd *cobra.Command, file string, yes bool) error {
	config := a.configFile(file)
	if config == "" { // the data may be left without a configuration
		config = filepath.Join(defaultDir(), node.ConfigFile)
	}
	r, err := node.FindRemains(config)
	var aside []string
	if err == nil && len(r.Files) > 0 {
		unasked := &cli.Error{What: "reset the node in " + r.Dir + ": confirmation is required", Code: "USE-100",
			Exit: cli.ExitUsage}
		if err := a.confirm(cmd, yes, resetConsequences(r), unasked); err != nil {
			return err
		}
		if runsAsService(config) {
			if err := systemctl(cmd.Context(), "stop", "swarmd"); err != nil {
				return cli.Fail("stop the service swarmd", err)
			}
		}
		if r, err = node.FindRemains(config); err == nil { // a running node adds and removes files
			aside, err = r.Reset(time.Now())
		}
	}
	switch {
	case errors.Is(err, fs.ErrPermission):
		return &cli.Error{Cause: err, List: []string{"run the command with sudo"}}
	case errors.Is(err, node.ErrRunning):
		return &cli.Error{Cause: err, List: []string{"stop it first; nothing was changed"}}
	case err != nil:
		return cli.Fail("", err)
	case a.json:
		return cli.WriteJSON(cmd.OutOrStdout(), "reset", map[string]any{"moved_to": append([]string{}, aside...)})
	}
	for _, dir := range aside {
		fmt.Fprintf(cmd.OutOrStdout(), "moved to %s\n", plain.Line(dir))
	}
	fmt.Fprintf(cmd.OutOrStdout(), "%s is ready for create, join or backup restore\n", plain.Line(r.Dir))
	return nil
}

func resetConsequences(r *node.Remains) []string {
	lines := []string{fmt.Sprintf("The node's keys and data are moved aside, within %s and %s.", plain.Line(r.Dir),
		plain.Line(r.DataDir)), "A cluster that still counts on this node loses its copy of the data."}
	if slices.Contains(r.Files, filepath.Join(r.Dir, node.AdminKeyFile)) {
		lines = append(lines, "The cluster's admin.key is among them: keep it if the cluster goes on.")
	}
	return lines
}

// resetHint returns the command that resets the node with the given configuration.
func resetHint(config string) string {
	return cli.Typed("swarmd") + " reset --config " + plain.Arg(config) + "   # moves the old node aside"
}
