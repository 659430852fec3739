package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cluster"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/text/plain"
)

// orderVerb is a verb that the cluster's admin key signs.
type orderVerb struct {
	a        *app
	t        target
	adminKey string
	dryRun   bool
	nodeKey  string   // file of the node's own key, if that may sign in place of an admin key
	exports  bool     // an export-only key suffices
	ended    []string // the files that key has passed over
}

func (v *orderVerb) flags(c *cobra.Command) {
	v.keyFlags(c)
	c.Flags().BoolVar(&v.dryRun, "dry-run", false, "show what would change, and change nothing")
}

// keyFlags adds the flags that find the node and the admin key.
func (v *orderVerb) keyFlags(c *cobra.Command) {
	v.t.socketFlags(c)
	c.Flags().StringVar(&v.adminKey, "admin-key", "",
		"an admin key `FILE`, which is never sent to "+
			"a node (default $SWARMD_ADMIN_KEY, then admin.key in or beside the node's directory)")
}

// nodeOrder is an order about a node: how it is typed, and what it says when there is nothing left to do.
type nodeOrder struct {
	verb             cluster.Verb
	use, short, long string
	done             string
	moves            bool // replicas leave the node
}

// orderCommands are the verbs that change a node's place in the cluster.
func (a *app) orderCommands() (out []*cobra.Command) {
	for _, o := range []nodeOrder{
		{cluster.Drain, "drain NODE", "Move a node's replicas to other nodes before a long stop",
			"The node stays in the cluster and keeps relaying clients' traffic. Service is not interrupted.",
			"has no replicas and can be stopped", true},
		{cluster.Undrain, "undrain NODE", "Let a node host replicas again after drain or remove",
			"Undoes drain. Also undoes remove, if the node has not left yet.", "", false},
	} {
		out = append(out, a.nodeOrder(o))
	}
	return append(out, a.removeCommand(), a.replaceCommand(), a.confirmCommand())
}

func (a *app) nodeOrder(o nodeOrder) *cobra.Command {
	v := &orderVerb{a: a}
	var detach bool
	c := &cobra.Command{
		Use: o.use, Short: o.short, Args: cobra.ExactArgs(1),
		Long: o.long + "\n\nThe cluster continues if this command is interrupted. Run it again to see the " +
			"progress.",
		Example: "  swarmd node " + strings.Replace(o.use, "NODE", "node-3", 1) +
			" --admin-key ./home/admin.key --config ./home/node-1/swarmd.yaml",
		RunE: func(cmd *cobra.Command, args []string) error {
			id, err := v.orderNode(cmd, o.verb, args)
			if err != nil || v.dryRun {
				return err
			}
			o.moves = o.moves && !detach
			return v.afterOrder(cmd, o, id)
		},
	}
	v.flags(c)
	if o.moves {
		c.Flags().BoolVar(&detach, "detach", false, "do not wait for completion")
	}
	return c
}

// afterOrder waits for the replicas that an order moves, or says where to watch its effect.
func (v *orderVerb) afterOrder(cmd *cobra.Command, o nodeOrder, id ident.NodeID) error {
	if o.moves {
		return v.follow(cmd, o, id)
	}
	fmt.Fprintf(cmd.OutOrStdout(), "order accepted; see %s\n", v.commandLine("node show "+id.Short()))
	return nil
}

// printDone reports that an order about a node has been carried out.
func (v *orderVerb) printDone(cmd *cobra.Command, s *node.Status, n node.NodeStatus, done string) error {
	if v.a.json {
		return cli.WriteJSON(cmd.OutOrStdout(), "node.order", map[string]any{"node": n})
	}
	fmt.Fprintf(cmd.OutOrStdout(), "%s %s\n", nameOf(s, n.ID), done)
	return nil
}

// hasLeft reports whether the node that the command talks to was removed, after which it stops answering.
func (v *orderVerb) hasLeft() bool {
	if v.t.socket != "" {
		return false
	}
	loaded, err := v.a.load(v.t.file, nil)
	return err == nil && node.WasRemoved(loaded.Config)
}

// commandLine returns a swarmd command with the flags that select the same node.
func (v *orderVerb) commandLine(verb string) string {
	return strings.TrimSpace(cli.Typed("swarmd") + " " + verb + " " + v.t.String())
}

// orderNode submits an order about the node in args. With --dry-run it prints what would move.
func (v *orderVerb) orderNode(cmd *cobra.Command, verb cluster.Verb, args []string) (id ident.NodeID,
	err error) {
	s, err := v.a.ask(cmd.Context(), v.t)
	if err != nil {
		return id, err
	}
	ids, err := nodesOf(s, args)
	if err != nil {
		return id, err
	}
	if v.dryRun {
		return ids[0], v.printPlan(cmd, s, verb, ids[0])
	}
	return ids[0], v.order(cmd.Context(), cluster.Order{Verb: verb, Node: ids[0]})
}

func (v *orderVerb) order(ctx context.Context, o cluster.Order) error {
	key, err := v.key(ctx)
	if err != nil {
		return err
	}
	admin, err := v.a.admin(v.t)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	if err := admin.Order(ctx, key, o); err != nil {
		return cli.Fail("submit the order", err, strings.TrimSpace("swarmd status "+v.t.String()))
	}
	return nil
}

// printPlan prints what an order would move.
func (v *orderVerb) printPlan(cmd *cobra.Command, s *node.Status, verb cluster.Verb, id ident.NodeID) error {
	admin, err := v.a.admin(v.t)
	if err != nil {
		return err
	}
	f, err := admin.Foresee(cmd.Context(), verb, id)
	if err != nil {
		return cli.Fail("plan the moves", err)
	}
	out := cmd.OutOrStdout()
	if v.a.json {
		return cli.WriteJSON(out, "node.foresee", map[string]any{"moves": f.Moves, "waiting": f.Waiting})
	}
	for _, m := range f.Moves {
		fmt.Fprintf(out, "swarm %d: a replica would move from %s to %s\n", m.Swarm, nameOf(s, m.From),
			nameOf(s, m.To))
	}
	for _, m := range f.Waiting {
		fmt.Fprintf(out, "swarm %d: the replica on %s would wait: no other node can take it\n", m.Swarm,
			nameOf(s, m.From))
	}
	if len(f.Moves)+len(f.Waiting) == 0 {
		fmt.Fprintln(out, "no replica would move")
	}
	return nil
}

func nameOf(s *node.Status, id string) string { return s.NodeByID(id).Title() }

// replacedWithin is how long to wait for a departing signer to be replaced.
const replacedWithin = 30 * time.Second

// follow shows how replicas leave a node, until none is there or they cannot go on by themselves.
func (v *orderVerb) follow(cmd *cobra.Command, o nodeOrder, id ident.NodeID) error {
	fmt.Fprintln(cmd.ErrOrStderr(), "order accepted; the cluster continues if you interrupt this command")
	shown, began := "", time.Now()
	for {
		s, err := v.a.ask(cmd.Context(), v.t)
		if err != nil && v.hasLeft() {
			fmt.Fprintf(cmd.ErrOrStderr(), "this node %s\n", leftCluster)
			return nil
		}
		if err == nil {
			left, moves := replicasOn(s, id.String())
			n := nodeOf(s, id)
			text := strings.Join(moves, "\n")
			if left > 0 && len(s.Moves) == 0 { // nothing moves, and the node's problems may say why
				text = problemsOf(s, id)
			}
			switch {
			case left == 0 && (o.verb != cluster.Remove || n.State == "removed"):
				return v.printDone(cmd, s, n, o.done)
			case left == 0 && slices.Contains(n.Roles, "directory") && time.Since(began) > replacedWithin:
				return &cli.Error{What: nameOf(s, n.ID) + " has no replicas left, but stays because it " +
					"signs the directory",
					Exit: cli.ExitFailed, Code: "NET-105", Try: []string{v.commandLine("signer list") +
						"   # then replace it there"}}
			case len(moves) == 0 && left > 0 && len(s.Moves) == 0 && stuckIn(s, id):
				return &cli.Error{What: fmt.Sprintf("%d replicas of %s wait: no other node can take them",
					left, nameOf(s,
						n.ID)), Exit: cli.ExitFailed, Code: "NET-106",
					Try: []string{v.commandLine("join-token create")}}
			case text != shown && text != "":
				fmt.Fprintln(cmd.ErrOrStderr(), text)
				shown = text
			}
		}
		select {
		case <-time.After(500 * time.Millisecond):
		case <-cmd.Context().Done():
			return cmd.Context().Err()
		}
	}
}

// replicasOn counts the replicas on a node, and returns the moves that concern it.
func replicasOn(s *node.Status, id string) (left int, moves []string) {
	for _, w := range s.Swarms {
		if w.ID == 0 {
			continue
		}
		for _, r := range w.Replicas {
			if r.Node == id {
				left++
			}
		}
		if w.Joining == id || w.Leaving == id {
			for _, m := range s.Moves {
				if strings.HasPrefix(m, w.Title()+":") {
					moves = append(moves, m)
				}
			}
		}
	}
	return left, moves
}

// problemsOf returns the problems of one node, one on each line.
func problemsOf(s *node.Status, id ident.NodeID) string {
	var lines []string
	for _, p := range s.Problems {
		if p.Node == id.String() {
			lines = append(lines, plain.Line(p.What))
		}
	}
	return strings.Join(lines, "\n")
}

func stuckIn(s *node.Status, id ident.NodeID) bool {
	for _, p := range s.Problems {
		if p.Node == id.String() && p.ID == cluster.ProblemStuck {
			return true
		}
	}
	return false
}

// replaceCommand orders what drain, remove and join-token do, in one.
func (a *app) replaceCommand() *cobra.Command {
	v := &orderVerb{a: a}
	var given labelFlags
	c := &cobra.Command{
		Use: "replace NODE", Short: "Replace a broken or lost node with a new machine",
		Long: `Removes the node, moves its replicas, and prints the command to run on the new machine,
which joins with its own key. Replicas that no other node can take wait for the new one.
It inherits the confirmed operator, zone and weight, except for those that are given.`,
		Example: "  swarmd node replace node-3 --admin-key ./home/admin.key --config " +
			"./home/node-1/swarmd.yaml",
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			labels, err := v.successorLabels(cmd, &given, args)
			if err != nil {
				return err
			}
			if !v.dryRun { // first, so that a signer waits for its successor
				if err := v.invite(cmd, 1, cluster.MaxTicketLife, false, labels); err != nil {
					return err
				}
			}
			_, err = v.orderNode(cmd, cluster.Remove, args)
			return err
		},
	}
	given.add(c, "")
	v.flags(c)
	return c
}
