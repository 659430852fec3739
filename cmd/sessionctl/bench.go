package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/client/loadgen"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/view"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/bench"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/scratch"
)

// benchTimeout bounds a whole benchmark run.
const benchTimeout = 10 * time.Minute

// benchQuota is the embedded cluster's mailbox quota, large enough that no run reaches it.
const benchQuota = 4 << 30

func (a *app) benchCommand() *cobra.Command {
	c := &cobra.Command{
		Use:     "bench",
		Short:   "Measure a cluster: an embedded one of 5 nodes, or --cluster",
		GroupID: "test",
		Example: `  sessionctl bench deliver
  sessionctl bench store --clients 1,16,64 --json
  sessionctl bench file --size 100000000
  sessionctl bench group --members 1000
  sessionctl bench failover
  sessionctl bench wan
  sessionctl bench overload`,
	}
	var n, size int
	deliver := &cobra.Command{
		Use:   "deliver [-n N] [--size BYTES]",
		Short: "Time from Send to the message event in the online recipient's client",
		Long: `deliver sends messages one after another between two new accounts in this process, so one
clock measures both ends. It times each message from the call of Send to the recipient's
message event: through three relays, onto the disks of a majority, and pushed to the
recipient. No copies or receipts are sent.`,
		Example: `  sessionctl bench deliver -n 1000
  sessionctl bench deliver --cluster cluster.json --json`,
		Args: exactly(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if n < 1 || size < 1 || size > client.MaxText {
				return cli.Usage("bench deliver: want -n of 1 or more and --size of 1 to %d", client.MaxText)
			}
			return a.onCluster(cmd, func(ctx context.Context, r *bench.Run) error {
				doc, err := r.Deliver(ctx, n, size)
				if err != nil {
					return err
				}
				return a.Answer("bench.deliver", doc,
					func(w io.Writer, _ render.Style) { view.WriteDeliver(w, doc) })
			})
		},
	}
	deliver.Flags().IntVarP(&n, "number", "n", 500, "send `N` messages")
	deliver.Flags().IntVar(&size, "size", 1024, "`BYTES` of text per message")
	var clients []int
	var per time.Duration
	var body int
	var ops []string
	store := &cobra.Command{
		Use:   "store [--clients N,N] [--duration D]",
		Short: "Acknowledged stores per second, through circuits",
		Long: `store counts the stores that a majority of replicas has written to disk. Each client has
its own mailbox and circuit through three relays, and one store in flight. PROCESSOR is
the CPU time per store of this process and of the nodes that --ops names; unlike the rate,
it is meaningful on a busy machine.`,
		Example: `  sessionctl bench store
  sessionctl bench store --cluster lab/cluster.json --ops 127.0.0.1:7703,127.0.0.1:7713
  sessionctl bench store --clients 16 --duration 10s --json`,
		Args: exactly(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			for _, n := range clients {
				if n < 1 || n > 4096 {
					return cli.Usage("--clients %d: want 1 to 4096", n)
				}
			}
			if per <= 0 || body < 1 || body > loadgen.MaxBody {
				return cli.Usage("bench store: want a --duration above 0 and --size of 1 to %d",
					loadgen.MaxBody)
			}
			return a.onCluster(cmd, func(ctx context.Context, r *bench.Run) error {
				doc, err := r.Store(ctx, clients, per, body, ops)
				if err != nil {
					return err
				}
				return a.Answer("bench.store", doc,
					func(w io.Writer, _ render.Style) { view.WriteStore(w, doc) })
			})
		},
	}
	store.Flags().IntSliceVar(&clients, "clients", []int{1, 16, 64, 256}, "numbers of concurrent "+
		"clients: `N,N`")
	store.Flags().DurationVar(&per, "duration", 5*time.Second, "measure each for `D`")
	store.Flags().IntVar(&body, "size", 1024, "bodies of `BYTES`")
	store.Flags().StringSliceVar(&ops, "ops", nil,
		"include the CPU time of the nodes whose metrics are at `ADDR` (listen.ops); comma-separated")
	c.AddCommand(deliver, store, a.benchFileCommand(), a.benchGroupCommand(), a.benchFailoverCommand(),
		a.benchWANCommand(), a.benchOverloadCommand())
	return c
}

// embeddedNodes is the size of the clusters that bench and e2e start in this process.
const embeddedNodes = 5

var embeddedLabel = fmt.Sprintf("embedded cluster of %d nodes", embeddedNodes)

// embedded starts a cluster in this process.
func (a *app) embedded(ctx context.Context, cfg node.EmbeddedConfig) (*node.Embedded, error) {
	cfg.Nodes, cfg.NoOps, cfg.Logger = embeddedNodes, true, a.Logger
	stop := a.Waiting("starting a cluster")
	c, err := node.StartEmbedded(ctx, cfg)
	stop()
	if err != nil {
		return nil, cli.Fail("start embedded cluster", err)
	}
	return c, nil
}

// onCluster runs a benchmark on the cluster given by --cluster, or on a temporary embedded one.
func (a *app) onCluster(cmd *cobra.Command, measure func(context.Context, *bench.Run) error) error {
	ctx, cancel := a.Deadline(cmd.Context(), benchTimeout)
	defer cancel()
	tmp, err := scratch.Make("bench")
	if err != nil {
		return cli.Fail("bench", err)
	}
	defer tmp.Remove()
	r := &bench.Run{Dir: tmp.Path, Logger: a.Logger, Waiting: a.Waiting}
	if a.Cluster != "" {
		if r.Cluster, err = a.DirectClusterFile(ctx); err != nil {
			return err
		}
		r.Where = "cluster " + r.Cluster.Name
		return a.WrapError("bench", measure(ctx, r))
	}
	cfg := node.EmbeddedConfig{Name: "bench", Dir: filepath.Join(tmp.Path, "cluster"), QuotaBytes: benchQuota}
	c, err := a.embedded(ctx, cfg)
	if err != nil {
		return err
	}
	r.Cluster, r.Where = c.ClusterFile(), embeddedLabel
	return errors.Join(a.WrapError("bench", measure(ctx, r)), c.Close())
}

func (a *app) benchGroupCommand() *cobra.Command {
	var members, messages, size int
	var form string
	c := &cobra.Command{
		Use:   "group [--members N] [--messages M] [--form FORM]",
		Short: "Time from a message to all members of a group, and what a removal costs",
		Long: `group creates a group whose members are all online. Each has its own circuit through three
relays, subscription and group keys, but no account or local store. It fills the group
through a link, sends messages one after another and removes a member. All devices share
this machine.

As a baseline, it sends the same text to individual inboxes one after another.`,
		Example: `  sessionctl bench group --members 100
  sessionctl bench group --members 100 --form own-keys
  sessionctl bench group --members 1000 --messages 20 --json`,
		Args: exactly(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if members < 3 || members > loadgen.MaxMembers {
				return cli.Usage("--members %d: want 3 to %d", members, loadgen.MaxMembers)
			}
			if messages < 1 || size < loadgen.MinGroupText || size > loadgen.MaxGroupText {
				return cli.Usage("bench group: want --messages of 1 or more and --size of %d to %d",
					loadgen.MinGroupText,
					loadgen.MaxGroupText)
			}
			if form != string(client.GroupShared) && form != string(client.GroupOwnKeys) {
				return cli.Usage("--form %s: want %s or %s", render.Printable(form), client.GroupShared,
					client.GroupOwnKeys)
			}
			own := form == string(client.GroupOwnKeys)
			return a.onCluster(cmd, func(ctx context.Context, r *bench.Run) error {
				doc, err := r.Group(ctx, form,
					loadgen.Group{Members: members, Messages: messages, Size: size, OwnKeys: own})
				if err != nil {
					return err
				}
				return a.Answer("bench.group", doc,
					func(w io.Writer, _ render.Style) { view.WriteGroupBench(w, doc) })
			})
		},
	}
	c.Flags().IntVar(&members, "members", 100, "a group of `N`")
	c.Flags().IntVar(&messages, "messages", 20, "send `M` messages")
	c.Flags().IntVar(&size, "size", 1024, "texts of `BYTES`")
	c.Flags().StringVar(&form, "form", string(client.GroupShared), "a group of `FORM`: shared or own-keys")
	_ = c.RegisterFlagCompletionFunc("form",
		cobra.FixedCompletions([]string{"shared", "own-keys"}, cobra.ShellCompDirectiveNoFileComp))
	return c
}

func (a *app) benchFailoverCommand() *cobra.Command {
	var roles []string
	var n int
	c := &cobra.Command{
		Use:   "failover [--roles ROLE,ROLE] [-n N]",
		Short: "Longest wait of a sender and a recipient when a node is killed, by the node's role",
		Long: `failover starts a cluster of 5 nodes in this process. In each round two new accounts
exchange a message every 20 ms while the node with the given role is killed, as by kill
-9. It reports the round's longest time from Send to the acknowledgement and to the
recipient's event; no message may be lost. Then the node restarts. A node can have several
roles: "leads" counts the rounds in which it also led either user's swarm.

Roles: ` + strings.Join(bench.Roles, ", ") + ".",
		Example: `  sessionctl bench failover
  sessionctl bench failover --roles leader,middle -n 10 --json`,
		Args: exactly(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			for _, r := range roles {
				if !slices.Contains(bench.Roles, r) {
					return cli.Usage("--roles %s: want some of %s", render.Printable(r),
						strings.Join(bench.Roles, ", "))
				}
			}
			if n < 1 {
				return cli.Usage("bench failover: want -n of 1 or more")
			}
			if a.Cluster != "" {
				return cli.Usage("bench failover kills nodes, so it starts its own cluster: omit " +
					"--cluster")
			}
			return a.failover(cmd, roles, n)
		},
	}
	c.Flags().StringSliceVar(&roles, "roles", bench.Roles,
		"kill the node with `ROLE`; comma-separated roles run in turn")
	c.Flags().IntVarP(&n, "number", "n", 3, "`N` rounds for each role")
	_ = c.RegisterFlagCompletionFunc("roles",
		cobra.FixedCompletions(bench.Roles, cobra.ShellCompDirectiveNoFileComp))
	return c
}

func (a *app) failover(cmd *cobra.Command, roles []string, n int) error {
	ctx, cancel := a.Deadline(cmd.Context(), benchTimeout)
	defer cancel()
	tmp, err := scratch.Make("bench")
	if err != nil {
		return cli.Fail("bench", err)
	}
	defer tmp.Remove()
	c, err := a.embedded(ctx, node.EmbeddedConfig{Name: "bench", Dir: filepath.Join(tmp.Path, "cluster")})
	if err != nil {
		return err
	}
	defer c.Close()
	r := &bench.Run{
		Cluster: c.ClusterFile(), Where: embeddedLabel, Dir: tmp.Path, Logger: a.Logger, Waiting: a.Waiting,
	}
	doc, err := r.Failover(ctx, c, roles, n)
	if err != nil {
		return err
	}
	return a.Answer("bench.failover", doc, func(w io.Writer, _ render.Style) { view.WriteFailover(w, doc) })
}
