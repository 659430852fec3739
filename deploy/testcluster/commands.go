package main

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/spf13/cobra"
)

// A usageError is a mistake in the command line.
type usageError struct{ error }

func usagef(format string, args ...any) error { return usageError{fmt.Errorf(format, args...)} }

// validProject matches the names that every Compose uses unchanged in labels and in the names of volumes.
var validProject = regexp.MustCompile(`^[a-z0-9][a-z0-9_-]*$`)

// run executes a command line and returns the exit code.
func (c *cluster) run(ctx context.Context, args []string) int {
	parsed := false
	root := c.commands()
	root.SetArgs(append([]string{}, args...)) // for nil, cobra reads os.Args
	root.PersistentPreRunE = func(*cobra.Command, []string) error {
		parsed = true
		if !validProject.MatchString(c.project) {
			return fmt.Errorf("COMPOSE_PROJECT_NAME is %q, want lower-case letters, digits, hyphens and underscores", c.project)
		}
		return nil
	}
	cmd, err := root.ExecuteContextC(ctx)
	switch {
	case err == nil:
		return 0
	case ctx.Err() != nil && cmd.Name() == "up":
		fmt.Fprintf(c.stderr, "Interrupted. Repeat the command to continue, or remove the cluster: %s down\n", c.self())
		return exitInterrupted
	case ctx.Err() != nil:
		fmt.Fprintln(c.stderr, "Interrupted.")
		return exitInterrupted
	}
	if status, ok := errors.AsType[passedExit](err); ok {
		return int(status)
	}
	fmt.Fprintln(c.stderr, "error:", err)
	if !parsed || cmd == root {
		fmt.Fprint(c.stderr, "\n", cmd.UsageString())
		return exitUsage
	}
	if errors.As(err, new(usageError)) {
		return exitUsage
	}
	return exitFailed
}

func (c *cluster) commands() *cobra.Command {
	root := &cobra.Command{
		Use:               "testcluster",
		Long:              "Runs a test cluster in containers. A NODE is a name such as node-3, or its number.",
		Annotations:       map[string]string{cobra.CommandDisplayNameAnnotation: c.self()},
		SilenceErrors:     true,
		SilenceUsage:      true,
		CompletionOptions: cobra.CompletionOptions{DisableDefaultCmd: true},
		RunE:              func(*cobra.Command, []string) error { return errors.New("no command") },
	}
	root.SetOut(c.stdout)
	root.SetErr(c.stderr)
	// Without this, the flag in "--web up" would take the command for its value.
	root.Flags().Bool("web", false, "")
	root.Flags().Lookup("web").Hidden = true
	root.AddCommand(
		c.upCommand(),
		c.statusCommand(),
		c.logsCommand(),
		c.execCommand(),
		c.testCommand(),
		nodesCommand("stop", "Shut nodes down", c.stop),
		nodesCommand("kill", "Kill nodes, as in a crash", c.kill),
		nodesCommand("start", "Start nodes that are stopped, killed or paused", c.start),
		nodesCommand("cut", "Cut nodes off from the other nodes; clients still reach them", c.cut),
		c.partitionCommand(),
		c.slowCommand(),
		plainCommand("heal", "Undo all faults, and wait until the cluster is well", c.heal),
		plainCommand("add", "Add a node", c.add),
		plainCommand("down", "Remove the cluster, its data and its profiles", c.down),
		c.leaderCommand("kill-leader", c.killNode),
		c.leaderCommand("cut-leader", c.cutNode),
	)
	return root
}

func plainCommand(name, short string, run func(context.Context) error) *cobra.Command {
	return &cobra.Command{
		Use:   name,
		Short: short,
		Args:  cobra.NoArgs,
		RunE:  func(cmd *cobra.Command, _ []string) error { return run(cmd.Context()) },
	}
}

func nodesCommand(name, short string, run func(context.Context, []string) error) *cobra.Command {
	return &cobra.Command{
		Use:   name + " NODE...",
		Short: short,
		Args:  cobra.MinimumNArgs(1),
		RunE:  func(cmd *cobra.Command, names []string) error { return run(cmd.Context(), names) },
	}
}

func (c *cluster) upCommand() *cobra.Command {
	var o upOptions
	cmd := &cobra.Command{
		Use:   "up",
		Short: "Build and start the nodes; an existing cluster keeps its data, size and ports",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if cmd.Flags().Changed("nodes") && (o.nodes < minNodes || o.nodes > maxNodes) {
				return usagef("--nodes is %d, want %d to %d", o.nodes, minNodes, maxNodes)
			}
			if cmd.Flags().Changed("port") && (o.port < minPort || o.port > maxPort) {
				return usagef("--port is %d, want %d to %d", o.port, minPort, maxPort)
			}
			return c.up(cmd.Context(), o)
		},
	}
	f := cmd.Flags()
	f.BoolVar(&o.web, "web", false, "also serve the web app")
	f.IntVar(&o.nodes, "nodes", 0, fmt.Sprintf("a new cluster has `N` nodes, %d to %d (default %d)",
		minNodes, maxNodes, defaultNodes))
	f.IntVar(&o.port, "port", 0, fmt.Sprintf("a new cluster uses ports from `P` to P+%d (default %d)",
		portSpan, defaultPort))
	return cmd
}

func (c *cluster) statusCommand() *cobra.Command {
	var asJSON bool
	cmd := plainCommand("status", "Show each node's faults, and the cluster as a healthy node sees it",
		func(ctx context.Context) error { return c.status(ctx, asJSON) })
	cmd.Flags().BoolVar(&asJSON, "json", false, "print one JSON document")
	return cmd
}

func (c *cluster) logsCommand() *cobra.Command {
	var follow bool
	var since string
	cmd := &cobra.Command{
		Use:     "logs [NODE...]",
		Short:   "Print the logs of the nodes, merged by time",
		Example: "  " + c.self() + " logs -f --since 5m node-3",
		RunE: func(cmd *cobra.Command, names []string) error {
			from, err := parseSince(since)
			if err != nil {
				return err
			}
			return c.logs(cmd.Context(), names, from, follow)
		},
	}
	f := cmd.Flags()
	f.BoolVarP(&follow, "follow", "f", false, "keep printing new lines, also of nodes that restart")
	f.StringVar(&since, "since", "", "only from `TIME` on: a duration such as 5m, or RFC 3339")
	return cmd
}

func (c *cluster) execCommand() *cobra.Command {
	var asAdmin bool
	cmd := &cobra.Command{
		Use:     "exec NODE COMMAND...",
		Short:   "Run a command of swarmd in a node's container",
		Example: "  " + c.self() + " exec node-3 swarmd status",
		Args:    cobra.MinimumNArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			line := args[1:]
			if line[0] == "--" {
				line = line[1:]
			}
			if len(line) == 0 {
				return usagef("the command is missing, want one such as: swarmd status")
			}
			return c.exec(cmd.Context(), args[0], line, asAdmin)
		},
	}
	cmd.Flags().BoolVar(&asAdmin, "admin", false, "run it beside the cluster's admin key, which no node has")
	cmd.Flags().SetInterspersed(false) // the flags after NODE are the command's
	return cmd
}

func (c *cluster) partitionCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "partition NODE,... NODE,...",
		Short:   "Cut two sets of nodes off from each other; any others reach both",
		Example: "  " + c.self() + " partition 1,2 3,4,5",
		Args:    cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			return c.partition(cmd.Context(), strings.Split(args[0], ","), strings.Split(args[1], ","))
		},
	}
}

func (c *cluster) slowCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "slow NODE DELAY",
		Short:   "Delay all that a node sends to the other nodes",
		Example: "  " + c.self() + " slow node-3 200ms",
		Args:    cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			delay, err := time.ParseDuration(args[1])
			if err != nil || delay < time.Millisecond {
				return usagef("the delay is %q, want 1ms or more with its unit, such as 200ms or 2s", args[1])
			}
			return c.slow(cmd.Context(), args[0], delay)
		},
	}
}

func (c *cluster) testCommand() *cobra.Command {
	var o testOptions
	cmd := &cobra.Command{
		Use:   "test [NAME...]",
		Short: "Run the multi-device scenarios, or the named ones",
		Long: `Runs "sessionctl e2e run" on the cluster; "sessionctl e2e list" names the scenarios.

With --faults, each scenario runs once while the leader of its mailbox is killed, and once
while it is cut off. The cluster is healed afterwards, also after a failure or Ctrl-C.`,
		RunE: func(cmd *cobra.Command, names []string) error {
			o.names = names
			return c.test(cmd.Context(), o)
		},
	}
	f := cmd.Flags()
	f.BoolVar(&o.quick, "quick", false, "run only four scenarios, with two devices")
	f.IntSliceVar(&o.devices, "devices", nil, "numbers of devices of an account: `N,N` (default 2,3)")
	f.BoolVar(&o.faults, "faults", false, "kill and cut the leader of each scenario's mailbox")
	f.StringVar(&o.junit, "junit", "", "also write the results to `FILE`, for build servers")
	f.StringVar(&o.seed, "seed", "", "repeat the run that printed seed `N`")
	return cmd
}

// leaderCommand returns a command that "sessionctl e2e run --fault-program" calls.
func (c *cluster) leaderCommand(name string, inject func(context.Context, *node) error) *cobra.Command {
	return &cobra.Command{
		Use:    name + " SLOT",
		Hidden: true,
		Args:   cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			leader, err := c.leaderOf(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			return inject(cmd.Context(), leader)
		},
	}
}
