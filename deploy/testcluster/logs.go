package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/internal/retry"
)

// followPause is the time between two reads of the logs that are followed.
const followPause = time.Second

// parseSince reads a duration before now or a time. "" is the zero time.
func parseSince(text string) (time.Time, error) {
	if text == "" {
		return time.Time{}, nil
	}
	if ago, err := time.ParseDuration(text); err == nil && ago >= 0 {
		return time.Now().Add(-ago), nil
	}
	at, err := time.Parse(time.RFC3339, text)
	if err != nil {
		return at, usagef("--since is %q, want a duration such as 5m, or a time such as 2027-01-31T09:00:00Z", text)
	}
	return at, nil
}

// logs prints the logs of the named nodes, or of all.
//
// It follows them by asking again, because "docker logs --follow" neither merges nor outlasts a container's run.
func (c *cluster) logs(ctx context.Context, names []string, since time.Time, follow bool) error {
	r := logReader{cluster: c, since: since, last: map[string]time.Time{}}
	nodes, err := c.nodes(ctx)
	if err == nil && len(names) > 0 {
		nodes, err = choose(nodes, names)
	}
	if err != nil {
		return err
	}
	for {
		text, err := r.next(ctx, nodes)
		if err != nil {
			return err
		}
		if _, err := io.WriteString(c.stdout, text); err != nil || !follow {
			return nil // a reader such as head may stop early
		}
		if err := retry.Sleep(ctx, followPause); err != nil {
			return err
		}
	}
}

// lastLines returns the end of the services' logs, or the error that prevents it.
func (c *cluster) lastLines(ctx context.Context, services ...string) string {
	all, err := c.containers(ctx)
	if err != nil {
		return err.Error()
	}
	chosen := slices.DeleteFunc(all, func(n *node) bool { return !slices.Contains(services, n.name) })
	r := logReader{cluster: c, last: map[string]time.Time{}}
	text, err := r.next(ctx, chosen, "--tail", "10")
	if err != nil {
		return err.Error()
	}
	return strings.TrimSpace(text)
}

// A logReader reads each line of the nodes' logs once.
type logReader struct {
	cluster *cluster
	since   time.Time            // zero: from the beginning
	last    map[string]time.Time // by node, the time of the newest line that was read
}

type logLine struct {
	at   time.Time
	text string
}

// next returns the new lines merged by time, which Compose does not do. With several nodes, each line begins with its node's name.
// The options are those of "docker logs".
func (r *logReader) next(ctx context.Context, nodes []*node, options ...string) (string, error) {
	var all []logLine
	for _, n := range nodes {
		lines, err := r.read(ctx, n, options)
		if err != nil {
			return "", err
		}
		for _, line := range lines {
			if len(nodes) > 1 {
				line.text = n.name + " | " + line.text
			}
			all = append(all, line)
		}
	}
	slices.SortStableFunc(all, func(a, b logLine) int { return a.at.Compare(b.at) })
	var merged strings.Builder
	for _, line := range all {
		merged.WriteString(line.text + "\n")
	}
	return merged.String(), nil
}

func (r *logReader) read(ctx context.Context, n *node, options []string) ([]logLine, error) {
	from := r.since
	if last, ok := r.last[n.name]; ok {
		from = last.Add(time.Nanosecond)
	}
	args := slices.Concat([]string{"docker", "logs", "--timestamps"}, options)
	if !from.IsZero() {
		args = append(args, "--since", from.UTC().Format(time.RFC3339Nano))
	}
	var log strings.Builder
	if _, err := r.cluster.execute(ctx, command{args: append(args, n.container), stdout: &log, stderr: &log}); err != nil {
		return nil, fmt.Errorf("read the log of %s: %w%s", n.name, err, &log)
	}
	var lines []logLine
	for line := range strings.Lines(log.String()) {
		stamp, text, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
		at, err := time.Parse(time.RFC3339Nano, stamp)
		if err != nil { // a remark of the docker command itself
			continue
		}
		lines = append(lines, logLine{at, text})
		if at.After(r.last[n.name]) {
			r.last[n.name] = at
		}
	}
	return lines, nil
}
