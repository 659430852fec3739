package main

import (
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/text/plain"
)

// acceptCommand is the operator's decision after most replicas of a swarm were lost.
func (a *app) acceptCommand() *cobra.Command {
	var t target
	var dryRun, yes bool
	c := &cobra.Command{
		Use: "accept SWARM", Short: "Restart a swarm from this node's copy after most replicas were lost",
		Long: `A damaged replica is normally rebuilt from the others. If most replicas of a swarm are lost,
no majority knows which writes were acknowledged, and the swarm rejects writes until its
nodes return or you run this command.

Run it with --dry-run on each node that has a copy, then with --yes on the node with the
highest term and, of several, the highest entry. The other replicas are rebuilt from that
copy. Mail that the copy lacks is lost.

On a single node, it accepts the loss of files that are missing, truncated or unreadable.
If you still have those files, put them back instead.`,
		Args:    cobra.ExactArgs(1),
		Example: "  swarmd swarm accept 2 --dry-run --config ./home/node-1/swarmd.yaml",
		RunE: func(cmd *cobra.Command, args []string) error {
			id, err := strconv.ParseUint(args[0], 10, 32)
			if err != nil || id == 0 {
				return cli.Fail("find swarm "+args[0], fault.NotFound, "swarmd swarm list")
			}
			if !dryRun && !yes {
				return cli.Fail("accept a copy of swarm "+args[0], fault.New(fault.Invalid, "",
					"mail that the copy lacks will be lost; check with --dry-run, then pass --yes"),
					strings.TrimSpace("swarmd swarm accept "+args[0]+" --dry-run "+t.String()))
			}
			admin, err := a.admin(t)
			if err != nil {
				return err
			}
			got, err := admin.AcceptCopy(cmd.Context(),
				node.AcceptCopy{Swarm: ident.SwarmID(id), DryRun: dryRun})
			if err != nil {
				return cli.Fail("accept a copy of swarm "+args[0], err,
					strings.TrimSpace("swarmd swarm show "+args[0]+" "+t.String()))
			}
			if a.json {
				return cli.WriteJSON(cmd.OutOrStdout(), "swarm.accept",
					map[string]any{"copy": got, "accepted": !dryRun})
			}
			_, err = io.WriteString(cmd.OutOrStdout(), copyText(got, dryRun))
			return err
		},
	}
	configFlag(c, &t.file)
	f := c.Flags()
	f.StringVar(&t.socket, "admin", "", "admin socket `PATH`, instead of the configuration's")
	f.BoolVar(&dryRun, "dry-run", false, "describe the copy and change nothing")
	f.BoolVar(&yes, "yes", false, "confirm that mail which the copy lacks will be lost")
	return c
}

func copyText(c *node.SwarmCopy, dryRun bool) string {
	var b strings.Builder
	state := "whole"
	if c.Damage != "" {
		state = "damaged; its readable part will be used\ndamage     " + plain.Line(c.Damage)
	} else if c.Damaged {
		state = "damaged and set aside; its readable part will be used"
	}
	fmt.Fprintf(&b, "copy       %s\nterm       %s\nentry      %d\nmailboxes  %d\nenvelopes  %d\n", state,
		termText(c.Term), c.Entry, c.Mailboxes, c.Envelopes)
	for _, o := range c.Others {
		switch {
		case !o.Answered:
			fmt.Fprintf(&b, "other      node %s does not answer: its copy may have more\n", o.Node.Short())
		case o.Entry == 0:
			fmt.Fprintf(&b, "other      node %s has no data, or a damaged copy\n", o.Node.Short())
		default:
			fmt.Fprintf(&b, "other      node %s is at entry %d, term %s\n", o.Node.Short(), o.Entry, termText(o.Term))
		}
	}
	switch {
	case dryRun:
		fmt.Fprintf(&b, "nothing was changed; swarmd swarm accept %s --yes restarts the swarm from this "+
			"copy\n", c.Swarm)
	case len(c.Others) == 0:
		fmt.Fprintf(&b, "swarm %s restarts from this copy; swarmd status shows any loss\n", c.Swarm)
	default:
		fmt.Fprintf(&b, "swarm %s restarts from this copy; the other replicas will be rebuilt from it\n",
			c.Swarm)
	}
	return b.String()
}

func termText(term uint64) string {
	if term == 0 {
		return "unknown"
	}
	return strconv.FormatUint(term, 10)
}
