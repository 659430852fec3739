package main

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/node/bundle"
	"github.com/starling-swarm/starling/internal/text/plain"
)

func (a *app) debugCommand() *cobra.Command {
	var t target
	var path string
	var cpu time.Duration
	save := &cobra.Command{
		Use: "bundle [--out FILE]", Short: "Collect a node's state for a bug report", Args: cobra.NoArgs,
		Long: `Saves a running node's status, configuration, metrics, recent log and profiles as a .tar.gz.
A part that the node does not deliver is left out with a warning.

The bundle names the cluster and its nodes, with their addresses and operators. It has no
keys, tokens or messages, and no labels or addresses of users.`,
		Example: `  swarmd debug bundle --out report.tar.gz
  swarmd debug bundle --cpu-time 30s --out - > busy.tar.gz`,
		RunE: func(cmd *cobra.Command, _ []string) error { return a.saveBundle(cmd, t, path, cpu) },
	}
	t.socketFlags(save)
	save.Flags().StringVar(&path, "out", "", "write to `FILE`, or - for stdout (default swarmd-debug-TIME.tar.gz)")
	save.Flags().DurationVar(&cpu, "cpu-time", 3*time.Second, "profile the processor for this `DURATION`; 0 skips that")
	cmd := &cobra.Command{Use: "debug", Short: "Collect data for a bug report"}
	cmd.AddCommand(save)
	return cmd
}

func (a *app) saveBundle(cmd *cobra.Command, t target, path string, cpu time.Duration) error {
	const op = "save debug bundle"
	if cpu < 0 || cpu > node.MaxCPUProfile {
		return cli.Usage("--cpu-time is %s, want 0 to %s", cpu, node.MaxCPUProfile)
	}
	admin, err := a.admin(t)
	if err != nil {
		return err
	}
	now := time.Now()
	if path == "" {
		path = "swarmd-debug-" + now.UTC().Format("20060102-150405") + ".tar.gz"
	}
	to, err := a.newDestination(cmd, path, "debug bundle", bundle.Header)
	if err != nil {
		return err
	}
	progress := newMeter(cmd, "debug bundle")
	parts, err := bundle.Collect(cmd.Context(), admin.Get, cpu)
	progress.stop()
	if err != nil {
		return cli.Fail(op, err)
	}
	if err := to.save(func(w io.Writer) error { return bundle.Write(w, parts, now) }); err != nil {
		return cli.Fail(op, err)
	}
	saved, missing := []string{}, []string{}
	for _, p := range parts {
		if p.Err == nil {
			saved = append(saved, p.Name)
			continue
		}
		missing = append(missing, p.Name)
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: %s is missing: %s\n", p.Name, plain.Line(p.Err.Error()))
	}
	if a.json {
		return cli.WriteJSON(to.report, "debug.bundle", map[string]any{"file": path, "parts": saved, "missing": missing})
	}
	_, err = fmt.Fprintf(to.report, "saved %s: %s\nIt names your nodes and their addresses. Read it before you publish it.\n",
		plain.Line(path), strings.Join(saved, ", "))
	return err
}
