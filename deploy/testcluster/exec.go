package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
)

// A passedExit ends this program with the exit code of one that has explained its own failure.
type passedExit int

func (s passedExit) Error() string { return fmt.Sprint("exit status ", int(s)) }

// exec runs a command in a node's container, on this program's input and outputs. The image has only swarmd and sessionctl, so
// a command that names neither is one of swarmd.
func (c *cluster) exec(ctx context.Context, name string, args []string, asAdmin bool) error {
	nodes, err := c.nodes(ctx)
	if err != nil {
		return err
	}
	chosen, err := choose(nodes, []string{name})
	if err != nil {
		return err
	}
	n := chosen[0]
	if err := c.checkRunning("run a command on", n); err != nil {
		return err
	}
	if args[0] != "swarmd" && args[0] != "sessionctl" {
		args = slices.Concat([]string{"swarmd"}, args)
	}
	cmd := c.inContainer(n, args)
	if asAdmin {
		if cmd, err = c.besideAdminKey(ctx, n, args); err != nil {
			return err
		}
	}
	cmd.stdin = c.stdin
	cmd.stdout = c.stdout
	cmd.stderr = c.stderr
	_, err = c.execute(ctx, cmd)
	var exit interface{ ExitCode() int }
	if errors.As(err, &exit) && exit.ExitCode() > 0 {
		return passedExit(exit.ExitCode())
	}
	return err
}

func (c *cluster) inContainer(n *node, args []string) command {
	docker := []string{"docker", "exec", "--interactive", "--env", "SWARMD_CONFIG=" + nodeConfig}
	if c.terminal {
		docker = append(docker, "--tty")
	}
	return command{args: slices.Concat(docker, []string{n.container}, args)}
}

// besideAdminKey returns a command in the service init, which has the admin key and the socket of n.
func (c *cluster) besideAdminKey(ctx context.Context, n *node, args []string) (command, error) {
	if err := c.checkOwner(); err != nil {
		return command{}, err
	}
	l, err := c.readLayout(ctx)
	if err != nil {
		return command{}, err
	}
	run := []string{"run", "--rm", "--no-deps", "--entrypoint", args[0], "-e", "SWARMD_CONFIG=" + setupDir(n.number) + "/swarmd.yaml"}
	if !c.terminal {
		run = append(run, "-T")
	}
	return c.composeCommand(ctx, l, slices.Concat(run, []string{"init"}, args[1:])...)
}
