package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
)

// add lets one more node join.
func (c *cluster) add(ctx context.Context) error {
	if err := c.checkOwner(); err != nil {
		return err
	}
	if err := c.findDocker(ctx); err != nil {
		return err
	}
	nodes, err := c.survey(ctx)
	if err != nil {
		return err
	}
	sponsor := bestInformed(nodes)
	if sponsor == nil {
		return fmt.Errorf("add a node: no node answers\ntry: %s heal", c.self())
	}
	l, err := c.readLayout(ctx)
	if err != nil {
		return err
	}
	// The user's override can have nodes that the layout lacks.
	number := slices.Max(append(l.nodes(), nodes[len(nodes)-1].number)) + 1
	if number > maxNodes {
		return fmt.Errorf("add a node: the cluster has ports for %d nodes, and all are taken", maxNodes)
	}
	l.added = append(l.added, number)
	name := nodeName(number)
	if err := c.step("prepare "+name, func() error { return c.prepareNode(ctx, l, number, sponsor) }); err != nil {
		return fmt.Errorf("%w\ntry: %s status", err, c.self())
	}
	if err := c.step("start "+name, func() error { return c.startAdded(ctx, l, name) }); err != nil {
		return err
	}
	c.say("added %s at %s; status page: http://%s/", name, l.clientAddr(number), l.pageAddr(number))
	return c.settle(ctx)
}

// prepareNode writes a new node's files to its volume. The service init does that, because it has the admin key.
func (c *cluster) prepareNode(ctx context.Context, l layout, number int, sponsor *node) error {
	asAdmin := func(args ...string) (string, error) {
		return c.compose(ctx, l, append([]string{"run", "--rm", "--no-deps", "-T", "init"}, args...)...)
	}
	token, err := asAdmin("join-token", "create", "--config", setupDir(sponsor.number)+"/swarmd.yaml")
	if err != nil {
		return err
	}
	_, err = asAdmin("join", token, "--prepare", "--out", setupDir(number), "--host", peerName(number),
		"--client", nodeName(number)+":7700,"+l.clientAddr(number),
		"--cluster-file", "/cluster/cluster.json", "--owner", "65532:65532")
	return err
}

func (c *cluster) startAdded(ctx context.Context, l layout, name string) error {
	_, err := c.compose(ctx, l, "up", "--detach", "--no-build", "--no-deps", name)
	if err == nil {
		return nil
	}
	refusal := portTaken.FindString(err.Error())
	if refusal == "" {
		return err
	}
	// The node has not joined. If it stayed, every later "up" would fail on its port.
	_, err = c.compose(ctx, l, "rm", "--force", name)
	if err == nil {
		_, err = c.docker(ctx, "volume", "rm", c.dockerName(name))
	}
	return errors.Join(err, fmt.Errorf("%s\n%s", portAdvice, refusal))
}
