package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// programs are swarmd and sessionctl of this checkout.
type programs struct{ swarmd, sessionctl string }

func build(ctx context.Context, dir string) (p programs, err error) {
	p = programs{filepath.Join(dir, "swarmd"), filepath.Join(dir, "sessionctl")}
	cmd := exec.CommandContext(ctx, "go", "build", "-o", dir, "./cmd/swarmd", "./cmd/sessionctl")
	cmd.Dir, cmd.Stderr = filepath.Join("..", ".."), os.Stderr
	if err := cmd.Run(); err != nil {
		return p, fmt.Errorf("build Starling, from test/bench: %w", err)
	}
	return p, nil
}

// The ports of a node, in the order in which `swarmd init` gives them out.
const (
	peerPort     = 1
	opsPort      = 3
	portsPerNode = 4
)

// cluster is nodes in processes of their own.
type cluster struct {
	dir       string
	firstPort int
	nodes     []*exec.Cmd
}

func (c *cluster) file(node int, name string) string {
	return filepath.Join(c.dir, fmt.Sprintf("node-%d", node+1), name)
}

func (c *cluster) addr(node, port int) string {
	return fmt.Sprintf("127.0.0.1:%d", c.firstPort+node*portsPerNode+port)
}

// on starts a cluster, has measure measure it, and ends it.
func (p programs) on(nodes, swarms int,
	measure func(context.Context, run, *cluster) ([]result, error),
) func(context.Context, run) ([]result, error) {
	return func(ctx context.Context, r run) (out []result, err error) {
		c := &cluster{dir: filepath.Join(r.dir, "c")}
		if c.firstPort, err = freePorts(nodes * portsPerNode); err != nil {
			return nil, err
		}
		if said, err := exec.CommandContext(ctx, p.swarmd, "init", "--cluster", "bench", "--nodes",
			fmt.Sprint(nodes), "--swarms", fmt.Sprint(swarms), "--base-port", fmt.Sprint(c.firstPort),
			"--mailbox-quota", fmt.Sprint(1<<30), "--out", c.dir).CombinedOutput(); err != nil {
			return nil, fmt.Errorf("%w: %s", err, said)
		}
		for i := range nodes {
			// Without stamps: the systems that Starling is compared with ask for no proof of work.
			node := exec.Command(p.swarmd, "run", "--config", c.file(i, "swarmd.yaml"), "--limits.stamp_difficulty=0")
			if err := errors.Join(logTo(node, c.file(i, "log")), node.Start()); err != nil {
				return nil, err
			}
			defer func() { err = errors.Join(err, node.Process.Signal(os.Interrupt), node.Wait()) }()
			c.nodes = append(c.nodes, node)
		}
		for i := range nodes {
			args := []string{"health", "--ready", "--config", c.file(i, "swarmd.yaml")}
			ready := func() error { return exec.CommandContext(ctx, p.swarmd, args...).Run() }
			if err := eventually(ctx, ready); err != nil {
				return nil, fmt.Errorf("node %d is not ready: %w", i+1, err)
			}
		}
		return measure(ctx, r, c)
	}
}

// throughRelays has sessionctl store, with a circuit for each client.
func (p programs) throughRelays(ctx context.Context, r run, c *cluster) ([]result, error) {
	var ops []string
	for i := range c.nodes {
		ops = append(ops, c.addr(i, opsPort))
	}
	bench := exec.CommandContext(ctx, p.sessionctl, "--json", "--home", filepath.Join(r.dir, "h"), "--cluster",
		filepath.Join(c.dir, "cluster.json"), "bench", "store", "--clients", join(r.clients), "--duration",
		r.duration.String(), "--size", fmt.Sprint(r.size), "--ops", strings.Join(ops, ","))
	bench.Stderr = os.Stderr
	said, err := bench.Output()
	if err != nil {
		return nil, err
	}
	return parse(said)
}

func join(numbers []int) string {
	return strings.Trim(strings.ReplaceAll(fmt.Sprint(numbers), " ", ","), "[]")
}

// parse reads what `sessionctl --json bench store` answers.
func parse(said []byte) (out []result, err error) {
	var answer struct {
		Results []struct {
			Clients   int     `json:"clients"`
			PerSecond float64 `json:"per_second"`
			P50       float64 `json:"p50_ms"`
			P99       float64 `json:"p99_ms"`
			Processor float64 `json:"processor_ms"`
		} `json:"results"`
	}
	if err := json.Unmarshal(said, &answer); err != nil {
		return nil, fmt.Errorf("read the answer of sessionctl: %w", err)
	}
	duration := func(ms float64) time.Duration { return time.Duration(ms * float64(time.Millisecond)) }
	for _, r := range answer.Results {
		out = append(out, result{r.Clients, r.PerSecond, duration(r.P50), duration(r.P99), duration(r.Processor)})
	}
	return out, nil
}
