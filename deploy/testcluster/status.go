package main

import (
	"cmp"
	"context"
	"fmt"
	"text/tabwriter"
)

// status prints what was done to each node, and then the consequences as "swarmd status" shows them.
func (c *cluster) status(ctx context.Context) error {
	nodes, err := c.survey(ctx)
	if err != nil {
		return err
	}
	table := tabwriter.NewWriter(c.stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "NODE\tCONTAINER\tSTATUS PAGE\tSTATE")
	for _, n := range nodes {
		state := cmp.Or(n.faults(), n.state)
		if n.silent {
			state += ", but does not answer"
		}
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\n", n.name, n.container, cmp.Or(n.page, "-"), state)
	}
	if err := table.Flush(); err != nil {
		return err
	}
	n := bestInformed(nodes)
	if n == nil {
		c.say("\nNo node answers. To start them: %s heal", c.self())
		return nil
	}
	out, err := c.swarmd(ctx, n, "status")
	if err != nil {
		return fmt.Errorf("ask %s: %w", n.name, err)
	}
	c.say("\n$ docker exec %s swarmd status\n%s", n.container, out)
	return nil
}
