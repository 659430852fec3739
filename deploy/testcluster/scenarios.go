package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/starling-swarm/starling/internal/junit"
)

// reportGrace is how long an interrupted sessionctl has for its report.
const reportGrace = 5 * time.Second

type testOptions struct {
	names         []string
	devices       []int
	quick, faults bool
	junit, seed   string
}

// test runs "sessionctl e2e run" on the cluster. With faults, that calls this program to inject and heal them.
func (c *cluster) test(ctx context.Context, o testOptions) error {
	args, err := o.args()
	if err != nil {
		return err
	}
	if o.junit != "" { // sessionctl replaces it
		if err := junit.Write(o.junit, junit.Unfinished("it could not start: see the output of testcluster")); err != nil {
			return fmt.Errorf("write the report: %w", err)
		}
	}
	if err := c.checkOwner(); err != nil {
		return err
	}
	nodes, err := c.survey(ctx)
	if err != nil {
		return err
	}
	if _, err := os.Stat(c.clusterFile()); err != nil {
		return fmt.Errorf("read the cluster file: %w\ntry: %s up", err, c.self())
	}
	if o.faults && len(nodes) <= minNodes {
		return fmt.Errorf("--faults needs a fourth node, because clients need three relays\ntry: %s add", c.self())
	}
	var sessionctl func(...string) command
	err = c.step("compile sessionctl", func() (err error) {
		sessionctl, err = c.sessionctl(ctx)
		return err
	})
	if err != nil {
		return err
	}
	if !o.faults {
		c.sayFaults(nodes) // they may be the user's experiment
		return c.play(ctx, sessionctl(args...))
	}
	if err := c.heal(ctx); err != nil {
		return err
	}
	err = c.play(ctx, sessionctl(args...))
	return errors.Join(err, c.healAfterwards(ctx))
}

// healAfterwards heals the cluster even if ctx has ended. It retries commands that fail, because a second Ctrl-C
// reaches docker too.
func (c *cluster) healAfterwards(ctx context.Context) error {
	if ctx.Err() != nil {
		fmt.Fprintln(c.stderr, "Healing the cluster before exiting.")
	}
	ctx = context.WithoutCancel(ctx)
	var err error
	_ = poll(ctx, func() (bool, error) { // its timeout says less than err
		err = c.heal(ctx)
		return err == nil, nil
	})
	if err == nil {
		return nil
	}
	fmt.Fprintf(c.stderr, "error: %v\ntry: %s heal\n", err, c.self()) // run prints no error after an interrupt
	return errors.New("the cluster is not healed")
}

// args returns the arguments of sessionctl.
func (o testOptions) args() ([]string, error) {
	args := append([]string{"e2e", "run"}, o.names...)
	if o.quick {
		args = append(args, "--quick")
	}
	for _, n := range o.devices {
		args = append(args, "--devices", strconv.Itoa(n))
	}
	if o.junit != "" {
		args = append(args, "--junit", o.junit)
	}
	if o.seed != "" {
		args = append(args, "--seed", o.seed)
	}
	if !o.faults {
		return args, nil
	}
	self, err := os.Executable()
	return append(args, "--fault-program", self), err
}

// play runs sessionctl on this program's outputs, where it explains its own failure.
func (c *cluster) play(ctx context.Context, sessionctl command) error {
	sessionctl.stdout = c.stdout
	sessionctl.stderr = c.stderr
	sessionctl.grace = reportGrace
	_, err := c.execute(ctx, sessionctl)
	var exit interface{ ExitCode() int }
	switch {
	case !errors.As(err, &exit):
		return err
	case exit.ExitCode() == exitUsage:
		return usagef("no scenario has run")
	}
	return fmt.Errorf("the scenarios did not pass\ntry: %s logs", c.self())
}

// swarmStatus is a swarm in the output of "swarmd status".
type swarmStatus struct {
	Ranges []struct{ First, Last int }
	Leader string `json:"leader_name"`
}

func (s swarmStatus) has(slot int) bool {
	return slices.ContainsFunc(s.Ranges, func(r struct{ First, Last int }) bool { return r.First <= slot && slot <= r.Last })
}

// leaderOf returns the node that leads the swarm of a hash slot. It waits until there is one.
func (c *cluster) leaderOf(ctx context.Context, slotText string) (*node, error) {
	slot, err := strconv.Atoi(slotText)
	if err != nil {
		return nil, usagef("the slot is %q, want a number", slotText)
	}
	nodes, err := c.nodes(ctx)
	if err != nil {
		return nil, err
	}
	asked := bestInformed(nodes)
	if asked == nil {
		return nil, fmt.Errorf("find the leader of slot %d: no node runs", slot)
	}
	var leader *node
	err = poll(ctx, func() (bool, error) {
		out, err := c.swarmd(ctx, asked, "status", "--json")
		if err != nil {
			return false, err
		}
		var status struct{ Swarms []swarmStatus }
		if err := json.Unmarshal([]byte(out), &status); err != nil {
			return false, err
		}
		for _, swarm := range status.Swarms {
			i := slices.IndexFunc(nodes, func(n *node) bool { return n.name == swarm.Leader })
			if swarm.has(slot) && i >= 0 {
				leader = nodes[i]
			}
		}
		return leader != nil, nil
	})
	if err != nil {
		return nil, fmt.Errorf("find the leader of slot %d: %w", slot, err)
	}
	return leader, nil
}
