package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"
)

// readyTimeout limits each wait for the nodes.
const readyTimeout = 2 * time.Minute

// checkWait is how long one "swarmd status --check" waits for problems to end.
const checkWait = 5 * time.Second

// noSpareRelay begins a problem that a cluster of three nodes always has.
const noSpareRelay = "clients cannot connect once one more node stops"

var errNotReady = fmt.Errorf("not ready after %v", readyTimeout)

// poll calls ready until it returns true or an error. After readyTimeout it returns errNotReady.
func poll(ctx context.Context, ready func() (bool, error)) error {
	deadline := time.Now().Add(readyTimeout)
	for {
		if done, err := ready(); done || err != nil {
			return err
		}
		if time.Now().After(deadline) {
			return errNotReady
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(time.Second / 2):
		}
	}
}

// awaitWell returns when no node sees a problem. It calls meanwhile, if set, after each check that fails. Its error has
// the problems and the logs of the nodes that see them.
func (c *cluster) awaitWell(ctx context.Context, nodes []*node, meanwhile func() error) error {
	return c.step("wait until the cluster is well", func() error {
		var unwell, problems []string
		err := poll(ctx, func() (bool, error) {
			unwell, problems = c.checkAll(ctx, nodes)
			if len(unwell) == 0 || meanwhile == nil {
				return len(unwell) == 0, nil
			}
			return false, meanwhile()
		})
		if !errors.Is(err, errNotReady) {
			return err
		}
		return fmt.Errorf("%w: %s\n%s\n%s\ntry: %s up     # replaces missing containers\n"+
			"try: %[5]s down   # deletes the cluster's data",
			err, strings.Join(unwell, ", "), c.lastLines(ctx, unwell...), strings.Join(problems, "\n"), c.self())
	})
}

// checkAll returns the names of the nodes that see a problem, and the problems. It asks all nodes, because only a node
// itself knows whether it is ready.
func (c *cluster) checkAll(ctx context.Context, nodes []*node) (unwell, problems []string) {
	seen := make([][]string, len(nodes))
	var checking sync.WaitGroup
	for i, n := range nodes {
		checking.Go(func() { seen[i] = c.check(ctx, n, len(nodes)) })
	}
	checking.Wait()
	for i, n := range nodes {
		if len(seen[i]) > 0 {
			unwell = append(unwell, n.name)
		}
		for _, problem := range seen[i] {
			problems = append(problems, n.name+" reports: "+problem)
		}
	}
	return unwell, problems
}

// check returns the problems that a node sees in a cluster of the given size.
func (c *cluster) check(ctx context.Context, n *node, size int) []string {
	ctx, cancel := context.WithTimeout(ctx, checkWait+askTimeout)
	defer cancel()
	out, err := c.swarmd(ctx, n, "status", "--check", "--wait", checkWait.String(), "--json")
	if err == nil {
		return nil
	}
	var status struct {
		Ready    bool
		NotReady string `json:"not_ready"`
		Problems []struct{ What string }
	}
	if json.Unmarshal([]byte(out), &status) != nil {
		return []string{err.Error()}
	}
	var problems []string
	for _, p := range status.Problems {
		if size > minNodes || !strings.HasPrefix(p.What, noSpareRelay) {
			problems = append(problems, p.What)
		}
	}
	if len(problems) == 0 && !status.Ready {
		return []string{status.NotReady}
	}
	return problems
}
