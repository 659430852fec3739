package main

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cluster"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/node"
)

// confirmVerb is the command swarmd node confirm.
type confirmVerb struct {
	orderVerb
	given    labelFlags
	all, yes bool
}

// confirmed is a node with its new labels.
type confirmed struct {
	Node ident.NodeID `json:"node"`
	node.Labels

	line    string
	claimed bool // the node has supplied a value
}

func (a *app) confirmCommand() *cobra.Command {
	v := &confirmVerb{orderVerb: orderVerb{a: a}}
	c := &cobra.Command{
		Use: "confirm NODE... | --all", Short: "Confirm the operator, zone and weight of nodes",
		Long: `With three confirmed operators or zones, none gets a majority of a swarm or of the signers.
Within that, nodes hold data in proportion to their weights. Replicas move a few at a time.

A value that is not given is the one in the node's configuration, if that is new. A node can
invent these, and the size of its disk, so the command shows them and asks first.`,
		Example: `  swarmd node confirm node-2 node-3 --operator ben --zone berlin
  swarmd node confirm --all --weight disk`,
		RunE: v.run,
	}
	v.flags(c)
	v.given.add(c, `; "disk" matches the size of its disk`)
	c.Flags().BoolVar(&v.all, "all", false, "confirm all nodes")
	c.Flags().BoolVarP(&v.yes, "yes", "y", false, "do not ask")
	return c
}

func (v *confirmVerb) run(cmd *cobra.Command, args []string) error {
	if v.all == (len(args) > 0) {
		return cli.Usage("name the nodes to confirm, or pass --all")
	}
	s, err := v.a.ask(cmd.Context(), v.t)
	if err != nil {
		return err
	}
	plan, err := v.plan(s, args)
	if err != nil {
		return err
	}
	result := "nothing was changed"
	if !v.dryRun {
		if err := v.submit(cmd, plan); err != nil {
			return err
		}
		result = "confirmed; to follow the moves: " + v.commandLine("status")
	}
	if v.a.json {
		return cli.WriteJSON(cmd.OutOrStdout(), "node.confirm", map[string]any{"nodes": plan, "dry_run": v.dryRun})
	}
	if v.dryRun {
		for _, c := range plan {
			fmt.Fprintln(cmd.OutOrStdout(), c.line)
		}
	}
	fmt.Fprintln(cmd.OutOrStdout(), result)
	return nil
}

// plan returns the new labels of the nodes in args, or of all.
func (v *confirmVerb) plan(s *node.Status, args []string) (plan []confirmed, err error) {
	for _, n := range s.Nodes {
		if v.all && n.State != "removed" {
			args = append(args, n.ID)
		}
	}
	ids, err := nodesOf(s, args)
	if err != nil {
		return nil, err
	}
	for _, id := range ids {
		c, err := v.planNode(s, id)
		if err != nil {
			return nil, err
		}
		plan = append(plan, c)
	}
	return plan, nil
}

func (v *confirmVerb) planNode(s *node.Status, id ident.NodeID) (c confirmed, err error) {
	n := nodeOf(s, id)
	known := node.Labels{Weight: directory.DefaultWeight}
	if n.Confirmed {
		known = n.Labels()
	}
	c.Node = id
	c.Labels, err = v.given.over(s, *cmp.Or(n.Proposed, &known), cmp.Or(n.DiskWeight, known.Weight))
	if err != nil {
		return c, err
	}
	known, err = v.given.over(s, known, known.Weight)
	c.claimed = c.Labels != known
	c.line = n.Title() + ": " + c.Labels.String()
	if v.given.byDisk() && n.DiskWeight == 0 {
		c.line += " (the size of its disk is unknown)"
	} else if v.given.byDisk() {
		c.line += " (for " + humanize.IBytes(n.DiskBytes+n.FreeBytes) + ")"
	}
	return c, err
}

func (v *confirmVerb) submit(cmd *cobra.Command, plan []confirmed) error {
	if _, err := v.key(cmd.Context()); err != nil {
		return err
	}
	var lines []string
	var confirmations []cluster.Confirmation
	claimed := false
	for _, c := range plan {
		lines = append(lines, c.line)
		confirmations = append(confirmations, cluster.Confirmation{Node: c.Node, Labels: cluster.Labels(c.Labels)})
		claimed = claimed || c.claimed
	}
	slices.Sort(lines)
	unasked := cli.Usage("the nodes have supplied these values: check that they are true")
	if err := v.a.confirm(cmd, v.yes || !claimed, lines, unasked); err != nil {
		return err
	}
	for some := range slices.Chunk(confirmations, cluster.MaxConfirmations) {
		if err := v.order(cmd.Context(), cluster.Order{Verb: cluster.Confirm, Confirmations: some}); err != nil {
			return err
		}
	}
	return nil
}
