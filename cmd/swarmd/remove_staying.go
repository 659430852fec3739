package main

import (
	"fmt"
	"slices"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cluster"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/retry"
)

// planAfterReading returns the plan of a removal once the remaining copies have been read, so that its consequences are known.
func planAfterReading(cmd *cobra.Command, admin *node.Admin, r cluster.Removal) (*cluster.RemovalPlan, error) {
	isReading := func(c cluster.StayingReplica) bool { return c.State == cluster.StayingReading }
	for told := false; ; {
		plan, err := admin.PlanRemoval(cmd.Context(), r)
		if err != nil || !slices.ContainsFunc(plan.Staying, isReading) {
			return plan, err
		}
		if !told && time.Since(r.Began) > time.Second {
			fmt.Fprintln(cmd.ErrOrStderr(), "reading the remaining copies in full, to be sure that they are intact")
			told = true
		}
		if err := retry.Sleep(cmd.Context(), 250*time.Millisecond); err != nil {
			return nil, err
		}
	}
}

// describeStaying says why a remaining copy is not known to be intact.
func describeStaying(s *node.Status, c cluster.StayingReplica) string {
	subject := fmt.Sprintf("copy of swarm %s on %s", c.Swarm, names(s, []ident.NodeID{c.Node}))
	switch c.State {
	case cluster.StayingReading:
		return subject + " is being read"
	case cluster.StayingIncomplete:
		if c.MissingBytes == 0 {
			return subject + " is damaged, and lacks mail and files"
		}
		return subject + " is damaged, and lacks up to " + humanize.IBytes(c.MissingBytes) + " of mail and files"
	}
	return subject + " is not up to date"
}

// describeWait says what a removal is waiting for, or returns "".
func describeWait(s *node.Status, r cluster.Removal, p *cluster.RemovalPlan) string {
	if !r.Lost && len(p.Staying) > 0 {
		return "waiting: the " + describeStaying(s, p.Staying[0])
	}
	return p.Waiting
}

// stayingRisks returns the consequences of a removal that follow from the state of the remaining copies.
func stayingRisks(s *node.Status, r cluster.Removal, p *cluster.RemovalPlan) (lines []string) {
	for _, c := range p.Staying {
		lines = append(lines, "The "+describeStaying(s, c)+".")
		if r.Lost && c.State == cluster.StayingIncomplete {
			lines = append(lines, fmt.Sprintf("If no remaining node has them, they are lost, and the swarm may stop until you run "+
				"swarmd swarm accept %s --yes there. To keep them, start %s instead.", c.Swarm, names(s, r.Nodes)))
		}
	}
	if !r.Lost && len(p.Staying) > 0 {
		lines = append(lines, fmt.Sprintf("The removal waits until the remaining copies are complete, so keep %s running. To give up "+
			"the data that they lack instead, stop it and add --lost.", names(s, r.Nodes)))
	}
	return lines
}
