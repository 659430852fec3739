package main

import (
	"context"
	"fmt"
	"regexp"
	"slices"
)

func (c *cluster) start(ctx context.Context, names []string) error {
	err := c.each(ctx, names, func(ctx context.Context, n *node) error {
		if n.state == running || n.state == restarting {
			c.say("%s is already %s", n.name, n.state)
			return nil
		}
		return c.resume(ctx, n)
	})
	if isNetworkGone(err) {
		return fmt.Errorf("%w\ntry: %s heal   # creates the network again, and starts all nodes", err, c.self())
	}
	if err != nil {
		return err
	}
	return c.settle(ctx)
}

// resume makes a node run that is down or paused.
func (c *cluster) resume(ctx context.Context, n *node) error {
	verb, done := "start", "started"
	if n.state == paused {
		verb, done = "unpause", "resumed"
	}
	if _, err := c.docker(ctx, verb, n.container); err != nil {
		return fmt.Errorf("%s %s: %w", verb, n.name, err)
	}
	c.say("%s %s", done, n.name)
	if n.state == paused { // unlike a new process, it can have injected faults
		c.askFaults(ctx, n)
	}
	n.state = running
	return nil
}

// settle waits until the cluster is well. If faults remain, it waits only until the running nodes answer, and names
// the faults.
func (c *cluster) settle(ctx context.Context) error {
	var nodes []*node
	err := poll(ctx, func() (done bool, err error) {
		nodes, err = c.survey(ctx)
		return !slices.ContainsFunc(nodes, func(n *node) bool { return n.silent }), err
	})
	if err != nil {
		return fmt.Errorf("wait for the nodes: %w\ntry: %s status", err, c.self())
	}
	if c.sayFaults(nodes) {
		return nil
	}
	return c.awaitWell(ctx, nodes, nil)
}

// sayFaults names the nodes' faults, and reports whether there are any.
func (c *cluster) sayFaults(nodes []*node) (found bool) {
	for _, n := range nodes {
		if faults := n.faults(); faults != "" {
			c.say("%s is still %s", n.name, faults)
			found = true
		}
	}
	if found {
		c.say("To undo all faults: %s heal", c.self())
	}
	return found
}

// heal undoes all faults, and waits until the cluster is well.
func (c *cluster) heal(ctx context.Context) error {
	nodes, err := c.undoAll(ctx)
	if isNetworkGone(err) {
		nodes, err = c.undoWithNewNetworks(ctx)
	}
	if err != nil {
		return err
	}
	// The engine may yet carry out the last request of a command that was interrupted.
	return c.awaitWell(ctx, nodes, func() error {
		_, err := c.undoAll(ctx)
		return err
	})
}

// networkGone matches the errors of Docker and Podman for a network that was deleted, as by "docker network prune".
var networkGone = regexp.MustCompile(`network \S+ not found|network not found`)

func isNetworkGone(err error) bool { return err != nil && networkGone.MatchString(err.Error()) }

// recreate replaces all containers, which know their networks by ID. The volumes stay.
func (c *cluster) recreate(ctx context.Context, l layout) error {
	_, err := c.compose(ctx, l, "up", "--detach", "--no-build", "--force-recreate")
	return err
}

func (c *cluster) undoWithNewNetworks(ctx context.Context) ([]*node, error) {
	l, err := c.readLayout(ctx)
	if err != nil {
		return nil, err
	}
	if err := c.step("replace a deleted network", func() error { return c.recreate(ctx, l) }); err != nil {
		return nil, err
	}
	return c.undoAll(ctx)
}

func (c *cluster) undoAll(ctx context.Context) ([]*node, error) {
	nodes, err := c.survey(ctx)
	if err != nil {
		return nil, err
	}
	for _, n := range nodes {
		if err := c.undo(ctx, n); err != nil {
			return nil, err
		}
	}
	return nodes, nil
}

// undo removes a node's faults. The networks come first, because a starting node looks up its own name.
func (c *cluster) undo(ctx context.Context, n *node) error {
	for _, network := range n.lostNetworks() {
		if err := c.reconnect(ctx, n, network); err != nil {
			return fmt.Errorf("connect %s to the network %q: %w", n.name, network, err)
		}
		c.say("connected %s to the network %q", n.name, network)
	}
	if n.isDown() || n.state == paused {
		if err := c.resume(ctx, n); err != nil {
			return err
		}
	}
	if n.fault.String() == "" {
		return nil
	}
	if err := c.inject(ctx, n, "heal"); err != nil {
		return err
	}
	c.sayReplaced(n, injected{})
	return nil
}

func (c *cluster) reconnect(ctx context.Context, n *node, network string) error {
	if _, connected := n.aliases[network]; connected { // an alias cannot be added later
		if _, err := c.docker(ctx, "network", "disconnect", c.dockerName(network), n.container); err != nil {
			return err
		}
	}
	_, err := c.docker(ctx, "network", "connect", "--alias", n.wantedAliases()[network], c.dockerName(network), n.container)
	return err
}
