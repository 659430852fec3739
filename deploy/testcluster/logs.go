package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
)

// logs prints the logs of the named nodes, or of all.
func (c *cluster) logs(ctx context.Context, names []string) error {
	nodes, err := c.nodes(ctx)
	if err == nil && len(names) > 0 {
		nodes, err = choose(nodes, names)
	}
	if err != nil {
		return err
	}
	return c.writeLogs(ctx, c.stdout, nodes)
}

// lastLines returns the end of the services' logs, or the error that prevents it.
func (c *cluster) lastLines(ctx context.Context, services ...string) string {
	all, err := c.containers(ctx)
	if err != nil {
		return err.Error()
	}
	chosen := slices.DeleteFunc(all, func(n *node) bool { return !slices.Contains(services, n.name) })
	var out strings.Builder
	if err := c.writeLogs(ctx, &out, chosen, "--tail", "10"); err != nil {
		return err.Error()
	}
	return strings.TrimSpace(out.String())
}

// writeLogs merges the nodes' logs by time, which Compose does not do. With several nodes, each line begins with its
// node's name. The options are those of "docker logs".
func (c *cluster) writeLogs(ctx context.Context, w io.Writer, nodes []*node, options ...string) error {
	type entry struct {
		at   time.Time
		text string
	}
	var entries []entry
	for _, n := range nodes {
		var log strings.Builder
		args := slices.Concat([]string{"docker", "logs", "--timestamps"}, options, []string{n.container})
		if _, err := c.execute(ctx, command{args: args, stdout: &log, stderr: &log}); err != nil {
			return fmt.Errorf("read the log of %s: %w%s", n.name, err, &log)
		}
		for line := range strings.Lines(log.String()) {
			stamp, text, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
			at, err := time.Parse(time.RFC3339Nano, stamp)
			if err != nil { // a remark of the docker command itself
				continue
			}
			if len(nodes) > 1 {
				text = n.name + " | " + text
			}
			entries = append(entries, entry{at, text})
		}
	}
	slices.SortStableFunc(entries, func(a, b entry) int { return a.at.Compare(b.at) })
	var merged strings.Builder
	for _, e := range entries {
		merged.WriteString(e.text + "\n")
	}
	_, _ = io.WriteString(w, merged.String()) // a reader such as head may stop early
	return nil
}
