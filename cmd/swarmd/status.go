package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cluster"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/text/plain"
)

// watchEvery is how often status --watch asks again.
const watchEvery = 2 * time.Second

var errNoNode = errors.New("none of --config, --ops and --admin is set, and ./swarmd.yaml does not exist")

// askTimeout bounds one question to a node.
const askTimeout = 10 * time.Second

// target says which node a verb asks.
type target struct {
	file, socket, ops string
}

// socketFlags adds the flags of a command that needs the admin socket.
func (t *target) socketFlags(cmd *cobra.Command) {
	configFlag(cmd, &t.file)
	cmd.Flags().StringVar(&t.socket, "admin", "", "admin socket `PATH`, instead of the configuration's")
}

func (t *target) flags(cmd *cobra.Command) {
	t.socketFlags(cmd)
	cmd.Flags().StringVar(&t.ops, "ops", "", "query the ops listener at `ADDR` instead of the admin socket")
}

// admin returns the way to the node.
func (a *app) admin(t target) (*node.Admin, error) {
	switch {
	case t.ops != "":
		return node.DialOps(t.ops), nil
	case t.socket != "":
		return node.DialAdmin(t.socket), nil
	case a.configFile(t.file) == "":
		return nil, &cli.Error{What: "no node specified", Cause: errNoNode, Code: "CFG-102",
			Exit: cli.ExitUsage,
			Try:  findNodeHint()}
	}
	loaded, err := a.load(t.file, nil)
	if err != nil {
		return nil, err
	}
	return node.DialAdmin(loaded.Config.AdminSocket), nil
}

// findNodeHint suggests how to query a node whose configuration is below the current directory, or how to
// start one.
func findNodeHint() []string {
	for _, pattern := range []string{"*/swarmd.yaml", "*/*/swarmd.yaml"} {
		if found, _ := filepath.Glob(pattern); len(found) > 0 {
			return []string{"swarmd status --config " + plain.Arg(found[0])}
		}
	}
	return []string{"swarmd dev   # starts a cluster and prints how to query it"}
}

func (a *app) ask(ctx context.Context, t target) (*node.Status, error) {
	admin, err := a.admin(t)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	s, err := admin.Status(ctx)
	if err != nil {
		return nil, err
	}
	s.Whole(cli.Typed("swarmd"), t.String())
	return s, nil
}

// String is the target as flags: nothing if it was not named by one.
func (t target) String() string {
	for _, f := range [][2]string{{"--ops", t.ops}, {"--admin", t.socket}, {"--config", t.file}} {
		if f[1] != "" {
			return f[0] + " " + plain.Arg(f[1])
		}
	}
	return ""
}

func (a *app) statusCommand() *cobra.Command {
	var t target
	var watch, check bool
	var wait time.Duration
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show nodes, swarms, leaders, lag, disk and problems",
		Long: `Asks one node, which polls the others, and shows the cluster and its problems.

With --check, the exit code is 1 if there is a problem or the node is not ready. With --wait,
the command asks until there is no problem and all replicas have caught up, also while the node
does not answer. If problems remain when the time is up, it shows them and exits with code 6.`,
		Example: `  swarmd status --config ./home/node-1/swarmd.yaml
  swarmd status --config ./home/node-1/swarmd.yaml --check --wait 2m
  swarmd status --ops 127.0.0.1:7703 --watch`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if watch {
				return a.watch(cmd, t)
			}
			if cmd.Flags().Changed("wait") {
				return a.waitUntilWell(cmd, t, wait)
			}
			a.awaitService(cmd.Context(), t)
			s, err := a.ask(cmd.Context(), t)
			if err != nil {
				return err
			}
			if check {
				return a.showChecked(cmd, s, &cli.Error{Code: "NET-112", Exit: cli.ExitFailed})
			}
			return a.showStatus(cmd, s)
		},
	}
	t.flags(cmd)
	cmd.Flags().BoolVar(&watch, "watch", false, "refresh every 2 s (with --json, one line each time)")
	cmd.Flags().BoolVar(&check, "check", false, "exit with code 1 if there is a problem")
	cmd.Flags().DurationVar(&wait, "wait", 0, "wait up to `DURATION` until there is no problem, or exit with code 6")
	cmd.MarkFlagsMutuallyExclusive("watch", "check")
	cmd.MarkFlagsMutuallyExclusive("watch", "wait")
	return cmd
}

func (a *app) showStatus(cmd *cobra.Command, s *node.Status) error {
	if a.json {
		return cli.WriteJSON(cmd.OutOrStdout(), "status", s)
	}
	return printStatus(cmd.OutOrStdout(), s)
}

func (a *app) watch(cmd *cobra.Command, t target) error {
	tick := time.NewTicker(watchEvery)
	defer tick.Stop()
	for {
		s, err := a.ask(cmd.Context(), t)
		switch {
		case cmd.Context().Err() != nil:
			return nil
		case err != nil:
			cli.Report(cmd.ErrOrStderr(), a.json, err)
		case a.json:
			err = cli.WriteJSON(cmd.OutOrStdout(), "status", s)
		default:
			err = printStatus(cmd.OutOrStdout(), s)
			fmt.Fprintln(cmd.OutOrStdout())
		}
		if err != nil && s != nil {
			return err
		}
		select {
		case <-cmd.Context().Done():
			return nil
		case <-tick.C:
		}
	}
}

func printStatus(w io.Writer, s *node.Status) error {
	ready := "ready"
	if !s.Ready {
		ready = "NOT READY: " + s.NotReady
	}
	fmt.Fprintf(w, "cluster %s, node %s (%s): %s\n", s.Cluster, plain.Line(s.Name), node.Short(s.Node), ready)
	fmt.Fprintf(w, "directory version %d, up %s, %s on disk; %s\n%s\n\n", s.DirectoryVersion, s.Uptime(),
		s.Disk(), s.Admission(), s.Backup())
	if err := printNodes(w, s); err != nil {
		return err
	}
	fmt.Fprintln(w)
	if err := printSwarms(w, s); err != nil {
		return err
	}
	if err := printPlacement(w, s); err != nil {
		return err
	}
	if s.Web != nil {
		fmt.Fprintf(w, "\n%s\n", plain.Line(describeWeb(s.Web)))
	}
	if len(s.Moves) > 0 {
		fmt.Fprintf(w, "\nin progress:\n  %s\n", strings.Join(s.Moves, "\n  "))
	}
	if len(s.Caveats) > 0 {
		fmt.Fprintf(w, "\nuntil more nodes join:\n  %s\n", strings.Join(s.Caveats, "\n  "))
	}
	for _, p := range s.Suggestions {
		fmt.Fprintf(w, "\nsuggestion: %s\n  try: %s\n", p.What, p.Try)
	}
	return printProblems(w, s.Problems)
}

func printProblems(w io.Writer, problems []node.StatusProblem) error {
	if len(problems) == 0 {
		_, err := fmt.Fprintf(w, "\nno problems\n")
		return err
	}
	fmt.Fprintf(w, "\n%s:\n", count(len(problems), "problem"))
	for _, p := range problems {
		fmt.Fprintf(w, "  ! %s\n", plain.Line(p.What))
		if p.Try != "" {
			fmt.Fprintf(w, "    try: %s\n", p.Try)
		}
	}
	return nil
}

func printNodes(w io.Writer, s *node.Status) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "NODE\tSTATE\tVERSION\tLEADS\tDISK\tDIRECTORY\tCLIENTS\tROLES")
	for _, n := range s.Nodes {
		if n.State == "removed" && !n.Reachable {
			continue // node show still knows it
		}
		fmt.Fprintf(t, "%s\t%s\t%s\t%d\t%s\t%d\t%s\t%s\n", n.Title(), n.Condition(), n.Release(), n.Leads, n.Disk(),
			n.DirectoryVersion, n.Addrs(), n.RoleList())
	}
	return t.Flush()
}

func printSwarms(w io.Writer, s *node.Status) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "SWARM\tSLOTS\tLEADER\tREPLICAS (position, behind)")
	for _, sw := range s.Swarms {
		var replicas []string
		for _, r := range sw.Replicas {
			replicas = append(replicas, r.Name+" ("+positionText(r)+")")
		}
		fmt.Fprintf(t, "%s\t%d\t%s\t%s\n", sw.Title(), sw.Slots, cmp.Or(sw.LeaderName, "-"),
			strings.Join(replicas, ", "))
	}
	return t.Flush()
}

func positionText(r node.ReplicaStatus) string {
	switch {
	case r.Stopped:
		return "stopped"
	case !r.Known:
		return "no answer"
	case r.Lag > 0:
		return fmt.Sprintf("%d, -%d", r.Applied, r.Lag)
	}
	return fmt.Sprint(r.Applied)
}

// printPlacement prints the weak points and the space, after the nodes' labels if there are any.
func printPlacement(w io.Writer, s *node.Status) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	placed := slices.DeleteFunc(slices.Clone(s.Nodes), func(n node.NodeStatus) bool { return n.Weight == 0 })
	labelled := func(n node.NodeStatus) bool { return n.Proposed != nil || !cluster.Labels(n.Labels()).IsDefault() }
	if slices.ContainsFunc(placed, labelled) {
		fmt.Fprintln(t, "\nNODE\tOPERATOR\tZONE\tWEIGHT\tHOLDS\tFREE\tLABELS")
		for _, n := range placed {
			fmt.Fprintf(t, "%s\t%s\t%s\t%d\t%s\t%s\t%s\n", n.Title(), node.LabelText(n.Operator),
				node.LabelText(n.Zone), n.Weight, n.Share(), n.Free(), n.Confirmation())
		}
	}
	lines := s.Placement.Lines()
	if len(lines) > 0 {
		fmt.Fprintln(t)
	}
	for _, line := range lines {
		fmt.Fprintln(t, plain.Line(line))
	}
	return t.Flush()
}
