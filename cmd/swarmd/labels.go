package main

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cluster"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/node"
)

const (
	operatorUsage = "`NAME` of the person who controls the node"
	zoneUsage     = "`NAME` of the node's site or provider, whose nodes can fail together"
	weightUsage   = "capacity relative to other nodes, 1 to 10000; 100 is normal"
)

// labelFlags are the flags with which an admin states a node's labels.
type labelFlags struct {
	operator, zone, weight string
	isSet                  func(name string) bool
}

func (f *labelFlags) add(c *cobra.Command, moreWeights string) {
	c.Flags().StringVar(&f.operator, "operator", "", operatorUsage)
	c.Flags().StringVar(&f.zone, "zone", "", zoneUsage)
	c.Flags().StringVar(&f.weight, "weight", "", weightUsage+moreWeights)
	f.isSet = c.Flags().Changed
}

func (f *labelFlags) any() bool { return f.isSet("operator") || f.isSet("zone") || f.isSet("weight") }

func (f *labelFlags) byDisk() bool { return strings.EqualFold(strings.TrimSpace(f.weight), "disk") }

// over returns l with the labels that are given. diskWeight is the meaning of "disk", or 0.
func (f *labelFlags) over(s *node.Status, l node.Labels, diskWeight uint16) (node.Labels, error) {
	if f.isSet("operator") {
		l.Operator = strings.TrimSpace(f.operator)
	}
	if f.isSet("zone") {
		l.Zone = strings.TrimSpace(f.zone)
	}
	weight := min(max(int(l.Weight), 1), directory.MaxWeight)
	if f.byDisk() && diskWeight > 0 {
		weight = int(diskWeight)
	} else if f.isSet("weight") {
		var err error
		if weight, err = strconv.Atoi(strings.TrimSpace(f.weight)); err != nil {
			return l, cli.Usage("weight %q, want a number from 1 to %d", f.weight, directory.MaxWeight)
		}
	}
	if problems := node.CheckLabels(l.Operator, l.Zone, weight); len(problems) > 0 {
		return l, cli.Usage("%s", strings.Join(problems, "; "))
	}
	l.Weight = uint16(weight)
	for _, n := range s.Nodes { // clients compare names exactly
		if n.Confirmed && strings.EqualFold(n.Operator, l.Operator) {
			l.Operator = n.Operator
		}
		if n.Confirmed && strings.EqualFold(n.Zone, l.Zone) {
			l.Zone = n.Zone
		}
	}
	return l, nil
}

// tokenLabels returns the labels that a join token confirms, or zero.
func (v *orderVerb) tokenLabels(cmd *cobra.Command, f *labelFlags) (none cluster.Labels, err error) {
	if !f.any() {
		return none, nil
	}
	s, err := v.a.ask(cmd.Context(), v.t)
	if err != nil {
		return none, err
	}
	l, err := f.over(s, node.Labels{Weight: directory.DefaultWeight}, 0)
	return cluster.Labels(l), err
}

// successorLabels is tokenLabels for the successor of the node in args.
func (v *orderVerb) successorLabels(cmd *cobra.Command, f *labelFlags, args []string) (none cluster.Labels, err error) {
	s, err := v.a.ask(cmd.Context(), v.t)
	if err != nil {
		return none, err
	}
	ids, err := nodesOf(s, args)
	if err != nil {
		return none, err
	}
	n := nodeOf(s, ids[0])
	if !n.Confirmed {
		return v.tokenLabels(cmd, f)
	}
	l, err := f.over(s, n.Labels(), 0)
	if err == nil && !cluster.Labels(l).IsDefault() {
		fmt.Fprintf(cmd.ErrOrStderr(), "the new node gets %s\n", l)
	}
	return cluster.Labels(l), err
}
