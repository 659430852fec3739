package main

import (
	"cmp"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/text/plain"
)

// noun is a thing that an operator lists and looks at.
type noun struct {
	name, short string
	list        func(*node.Status) map[string]any
	printList   func(io.Writer, *node.Status) error
	// find returns the one that id means, as JSON and as text; nil if there is none.
	find func(s *node.Status, id string) (value map[string]any, text string)
}

func (a *app) nounCommand(n noun) *cobra.Command {
	cmd := &cobra.Command{Use: n.name, Short: n.short}
	verb := func(use, short string, args cobra.PositionalArgs, show func(cmd *cobra.Command,
		t target, s *node.Status, args []string) error) *cobra.Command {
		var t target
		c := &cobra.Command{
			Use: use, Short: short, Args: args,
			Example: "  swarmd " + n.name + " " + use + " --config ./home/node-1/swarmd.yaml",
			RunE: func(cmd *cobra.Command, args []string) error {
				s, err := a.ask(cmd.Context(), t)
				if err != nil {
					return err
				}
				return show(cmd, t, s, args)
			},
		}
		t.flags(c)
		cmd.AddCommand(c)
		return c
	}
	list := verb("list", "List them", cobra.NoArgs, func(cmd *cobra.Command, _ target,
		s *node.Status, _ []string) error {
		if a.json {
			return cli.WriteJSON(cmd.OutOrStdout(), n.name+".list", n.list(s))
		}
		return n.printList(cmd.OutOrStdout(), s)
	})
	list.Aliases = []string{"ls"}
	verb("show ID", "Show one", cobra.ExactArgs(1), func(cmd *cobra.Command, t target,
		s *node.Status, args []string) error {
		value, text := n.find(s, args[0])
		switch {
		case value == nil:
			return cli.Fail("find "+n.name+" "+args[0], fault.NotFound,
				strings.TrimSpace("swarmd "+n.name+" list "+t.String()))
		case a.json:
			return cli.WriteJSON(cmd.OutOrStdout(), n.name, value)
		}
		_, err := io.WriteString(cmd.OutOrStdout(), text)
		return err
	})
	return cmd
}

func (a *app) nodeCommand() *cobra.Command {
	cmd := a.nounCommand(noun{
		name: "node", short: "Show, confirm, drain, remove and replace nodes",
		list:      func(s *node.Status) map[string]any { return map[string]any{"nodes": s.Nodes} },
		printList: printNodes,
		find:      findNode,
	})
	cmd.AddCommand(a.orderCommands()...)
	return cmd
}

func (a *app) swarmCommand() *cobra.Command {
	cmd := a.nounCommand(noun{
		name: "swarm", short: "Show, split, merge and repair swarms",
		list:      func(s *node.Status) map[string]any { return map[string]any{"swarms": s.Swarms} },
		printList: printSwarms,
		find:      findSwarm,
	})
	cmd.AddCommand(a.acceptCommand())
	cmd.AddCommand(a.slotCommands()...)
	return cmd
}

// findNode looks up a node by its name, its peer address or a unique prefix of its ID.
func findNode(s *node.Status, id string) (map[string]any, string) {
	found := matchingNodes(s, id)
	if len(found) != 1 {
		return nil, ""
	}
	n := found[0]
	var replicas []string
	for _, sw := range s.Swarms {
		for _, r := range sw.Replicas {
			if r.Node != n.ID {
				continue
			}
			switch {
			case !r.Known:
				replicas = append(replicas, sw.Title()+" (no answer)")
			case sw.Leader == n.ID:
				replicas = append(replicas, sw.Title()+" (leads)")
			default:
				replicas = append(replicas, sw.Title())
			}
		}
	}
	left, moves := replicasOn(s, n.ID)
	text := fmt.Sprintf("node       %s\nname       %s\nstate      %s\npeers at   %s\nclients at %s\n"+
		"roles      %s\ndisk       %s\ndirectory  version %d\nreplicas   %s\n",
		n.ID, cmp.Or(plain.Line(n.Name), "-"), stateText(n, left), n.PeerAddr, n.Addrs(), n.RoleList(), n.Disk(), n.DirectoryVersion,
		strings.Join(replicas, ", "))
	text += "version    " + n.Release() + "\n"
	text += "placement  " + n.Placement() + "\n"
	for _, m := range moves {
		text += "on the way " + m + "\n"
	}
	for _, p := range s.Problems {
		if p.Node == n.ID {
			text += "problem    " + plain.Line(p.What) + "\n           try: " + p.Try + "\n"
		}
	}
	return map[string]any{"node": n, "replicas": replicas, "moves": moves}, text
}

// stateText says how a node is and what comes of it; left are the replicas that it has.
func stateText(n node.NodeStatus, left int) string {
	switch {
	case n.State == "removed":
		return "removed: it has left the cluster permanently"
	case n.State == "dead":
		return fmt.Sprintf("dead: %s to move to other nodes; it gets new ones if it returns",
			count(left, "replica"))
	case n.Slow:
		return "slow: it is connected, but does not answer in time; check its load and its line"
	case !n.Reachable:
		return n.Condition() + ": it does not answer; check its process and its network"
	case n.State == "draining" && left > 0:
		return fmt.Sprintf("draining: %s to move to other nodes", count(left, "replica"))
	case n.State == "draining":
		return "draining: it has no replicas and can be stopped"
	}
	return n.Condition()
}

// findSwarm takes a swarm's number; 0 is the directory.
func findSwarm(s *node.Status, id string) (map[string]any, string) {
	for _, sw := range s.Swarms {
		if strconv.FormatUint(uint64(sw.ID), 10) != id {
			continue
		}
		var b strings.Builder
		fmt.Fprintf(&b, "%s, configuration %d, %d slots", sw.Title(), sw.Config, sw.Slots)
		for i, r := range sw.Ranges {
			separator := ", "
			if i == 0 {
				separator = ": "
			}
			fmt.Fprintf(&b, "%s%d to %d", separator, r.First, r.Last)
		}
		b.WriteString("\n")
		if sw.Leader == "" {
			b.WriteString("no leader: a majority of the replicas below must answer\n")
		}
		for _, r := range sw.Replicas {
			state := "does not answer"
			switch {
			case r.Stopped:
				state = "stopped by damage: see swarmd status"
			case r.Progress() != "":
				state = "catches up, " + r.Progress()
			case r.Known && r.Leader:
				state = fmt.Sprintf("leads, position %d", r.Applied)
			case r.Known:
				state = fmt.Sprintf("follows, position %d, %d behind", r.Applied, r.Lag)
			}
			fmt.Fprintf(&b, "  %s  %s\n", r.Name, state)
		}
		return map[string]any{"swarm": sw}, b.String()
	}
	return nil, ""
}
