package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"
)

// each applies a fault to the named nodes. If a name is unknown, it changes nothing.
func (c *cluster) each(ctx context.Context, names []string, apply func(context.Context, *node) error) error {
	chosen, err := c.named(ctx, names)
	if err != nil {
		return err
	}
	for _, n := range chosen {
		if err := apply(ctx, n); err != nil {
			return err
		}
	}
	return nil
}

// named returns the named nodes with their faults.
func (c *cluster) named(ctx context.Context, names []string) ([]*node, error) {
	nodes, err := c.survey(ctx)
	if err != nil {
		return nil, err
	}
	return choose(nodes, names)
}

func (c *cluster) stop(ctx context.Context, names []string) error {
	return c.each(ctx, names, func(ctx context.Context, n *node) error { return c.takeDown(ctx, n, "stop", "stopped") })
}

func (c *cluster) kill(ctx context.Context, names []string) error {
	return c.each(ctx, names, c.killNode)
}

func (c *cluster) killNode(ctx context.Context, n *node) error {
	return c.takeDown(ctx, n, "kill", "killed")
}

// takeDown runs "docker stop" or "docker kill". After both, the engine ignores the container's restart policy.
func (c *cluster) takeDown(ctx context.Context, n *node, verb, done string) error {
	if n.isDown() {
		c.say("%s is already %s", n.name, n.stateText())
		return nil
	}
	if _, err := c.docker(ctx, verb, n.container); err != nil {
		return fmt.Errorf("%s %s: %w", verb, n.name, err)
	}
	c.say("%s %s", done, n.name)
	return nil
}

func (c *cluster) cut(ctx context.Context, names []string) error {
	return c.each(ctx, names, c.cutNode)
}

func (c *cluster) cutNode(ctx context.Context, n *node) error {
	if err := c.inject(ctx, n, "cut"); err != nil {
		return err
	}
	c.say("cut %s off from the other nodes; clients still reach it", n.name)
	c.sayReplaced(n, injected{Cut: true})
	return nil
}

// partition cuts two sets of nodes off from each other. Both sides drop the traffic, so it outlasts the restart of one node.
func (c *cluster) partition(ctx context.Context, left, right []string) error {
	nodes, err := c.survey(ctx)
	if err != nil {
		return err
	}
	var sides [2][]*node
	for i, names := range [][]string{left, right} {
		if sides[i], err = choose(nodes, names); err != nil {
			return err
		}
	}
	for _, n := range sides[0] {
		if slices.Contains(sides[1], n) {
			return usagef("%s is on both sides", n.name)
		}
	}
	for _, n := range slices.Concat(sides[0], sides[1]) {
		if n.state != running || n.silent || len(n.lostNetworks()) > 0 { // the others could not look up its address
			return fmt.Errorf("partition the nodes: %s is %s\ntry: %s heal", n.name, n.summary(), c.self())
		}
	}
	for i, side := range sides {
		var hosts []string
		for _, other := range sides[1-i] {
			hosts = append(hosts, other.name, peerName(other.number))
		}
		for _, n := range side {
			if err := c.inject(ctx, n, "cut", "--from", strings.Join(hosts, ",")); err != nil {
				return fmt.Errorf("%w\ntry: %s heal", err, c.self())
			}
			c.sayReplaced(n, injected{From: hosts})
		}
	}
	c.say("cut %s off from %s; clients still reach them all", strings.Join(namesOf(sides[0]), ", "), strings.Join(namesOf(sides[1]), ", "))
	return nil
}

func (c *cluster) slow(ctx context.Context, name string, delay time.Duration) error {
	return c.each(ctx, []string{name}, func(ctx context.Context, n *node) error {
		if err := c.inject(ctx, n, "slow", "--latency", delay.String()); err != nil {
			return err
		}
		c.say("slowed %s: all that it sends to the other nodes takes %s longer", n.name, delay)
		c.sayReplaced(n, injected{DelayMS: delay.Milliseconds()})
		return nil
	})
}

// inject runs "swarmd fault" on a node.
func (c *cluster) inject(ctx context.Context, n *node, args ...string) error {
	if err := c.checkRunning(args[0], n); err != nil {
		return err
	}
	if _, err := c.swarmd(ctx, n, append([]string{"fault"}, args...)...); err != nil {
		return fmt.Errorf("%s %s: %w", args[0], n.name, err)
	}
	return nil
}

func (c *cluster) checkRunning(verb string, n *node) error {
	if n.state != running {
		return fmt.Errorf("%s %s: it is %s\ntry: %s start %[2]s", verb, n.name, n.stateText(), c.self())
	}
	return nil
}

// sayReplaced reports the end of a node's earlier fault, since a node has one at a time.
func (c *cluster) sayReplaced(n *node, now injected) {
	if before := n.fault.String(); before != "" && before != now.String() {
		c.say("%s is no longer %s", n.name, n.fault)
	}
}
