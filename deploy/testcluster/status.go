package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"text/tabwriter"
)

// status prints what was done to each node, and then the consequences as "swarmd status" shows them. It fails if no node
// answers.
func (c *cluster) status(ctx context.Context, asJSON bool) error {
	nodes, err := c.survey(ctx)
	if err != nil {
		return err
	}
	asked := bestInformed(nodes)
	view, viewErr := c.viewOf(ctx, asked, asJSON)
	if asJSON {
		return errors.Join(c.printStatusJSON(nodes, asked, view), viewErr)
	}
	table := tabwriter.NewWriter(c.stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "NODE\tCONTAINER\tSTATUS PAGE\tSTATE")
	for _, n := range nodes {
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\n", n.name, n.container, cmp.Or(n.page, "-"), n.summary())
	}
	if err := errors.Join(table.Flush(), viewErr); err != nil {
		return err
	}
	c.say("\n$ %s exec %s swarmd status\n%s", c.self(), asked.name, view)
	return nil
}

// viewOf returns the output of "swarmd status" on n, which may be nil.
func (c *cluster) viewOf(ctx context.Context, n *node, asJSON bool) (string, error) {
	if n == nil {
		return "", fmt.Errorf("no node answers\ntry: %s heal", c.self())
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	args := []string{"status"}
	if asJSON {
		args = append(args, "--json")
	}
	out, err := c.swarmd(ctx, n, args...)
	if err != nil {
		return "", fmt.Errorf("ask %s: %w", n.name, err)
	}
	return out, nil
}

// statusReport is the output of "status --json".
type statusReport struct {
	V       int             `json:"v"`
	Kind    string          `json:"kind"`
	Nodes   []nodeReport    `json:"nodes"`
	Asked   *string         `json:"asked"`   // the node that Cluster is from
	Cluster json.RawMessage `json:"cluster"` // the output of "swarmd status --json"
}

type nodeReport struct {
	Name         string   `json:"name"`
	Container    string   `json:"container"`
	StatusPage   string   `json:"status_page"`
	State        string   `json:"state"`
	Answers      bool     `json:"answers"`
	Disconnected []string `json:"disconnected"` // networks
	Fault        injected `json:"fault"`
}

// printStatusJSON prints the report. view is "" if no node has answered.
func (c *cluster) printStatusJSON(nodes []*node, asked *node, view string) error {
	report := statusReport{V: 1, Kind: "testcluster.status"}
	if view != "" {
		report.Asked = &asked.name
		report.Cluster = json.RawMessage(view)
	}
	for _, n := range nodes {
		fault := n.fault
		fault.From = append([]string{}, fault.fromNodes()...)
		report.Nodes = append(report.Nodes, nodeReport{
			Name:         n.name,
			Container:    n.container,
			StatusPage:   n.page,
			State:        n.stateText(),
			Answers:      n.state == running && !n.silent,
			Disconnected: append([]string{}, n.lostNetworks()...),
			Fault:        fault,
		})
	}
	return json.NewEncoder(c.stdout).Encode(report)
}
