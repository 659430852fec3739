package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/retry"
)

// askAgain is the pause between two questions of status --wait.
const askAgain = 500 * time.Millisecond

// isWell reports whether s has no problem. A node that is starting has not looked for any yet.
func isWell(s *node.Status) bool { return s.Ready && len(s.Problems) == 0 }

// showChecked shows s. If s has problems, it completes and returns failure.
func (a *app) showChecked(cmd *cobra.Command, s *node.Status, failure *cli.Error) error {
	if !s.Ready && len(s.Problems) == 0 {
		s.Problems = append(s.Problems, node.StatusProblem{What: s.NotReady, Node: s.Node})
	}
	if err := a.showStatus(cmd, s); err != nil || isWell(s) {
		return err
	}
	failure.What += "the cluster has " + count(len(s.Problems), "problem")
	return failure
}

// waitUntilWell implements status --wait.
func (a *app) waitUntilWell(cmd *cobra.Command, t target, limit time.Duration) error {
	if limit < 0 {
		return cli.Usage("--wait is %s, want a duration such as 2m", limit)
	}
	s, err := pollUntilWell(cmd.Context(), limit, func(ctx context.Context) (*node.Status, error) { return a.ask(ctx, t) })
	timeout := &cli.Error{What: fmt.Sprintf("after %s, ", limit), Code: "NET-102", Exit: cli.ExitTimeout}
	switch {
	case cmd.Context().Err() != nil:
		return cmd.Context().Err()
	case errors.Is(err, fault.Unavailable):
		// As a cause, err would turn the exit code into that of a node which does not answer.
		timeout.What += "the node does not answer"
		timeout.List = []string{cli.PlainTimeout(err.Error())}
		return timeout
	case err != nil:
		return err
	}
	return a.showChecked(cmd, s, timeout)
}

// pollUntilWell asks until the cluster is well or limit has passed, and returns the last answer. It waits for the first
// answer however short limit is, and retries only errors of kind Unavailable.
//
// One answer without problems is not enough: status tolerates a small lag, and a leader that has just lost its
// followers has not noticed yet. A second answer must show that all replicas have reached the positions of the first.
func pollUntilWell(ctx context.Context, limit time.Duration,
	ask func(context.Context) (*node.Status, error)) (*node.Status, error) {
	limited, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	s, err := ask(ctx)
	for err == nil || errors.Is(err, fault.Unavailable) {
		if retry.Sleep(limited, askAgain) != nil {
			break
		}
		next, nextErr := ask(limited)
		if limited.Err() != nil {
			break
		}
		if err == nil && nextErr == nil && isWell(s) && isWell(next) && hasCaughtUp(next, s) {
			return next, nil
		}
		s, err = next, nextErr
	}
	return s, err
}

// hasCaughtUp reports whether each replica in s has the entries that any replica of its swarm had earlier. Replicas
// that are moving do not count.
func hasCaughtUp(s, earlier *node.Status) bool {
	furthest := make(map[uint32]uint64)
	for _, w := range earlier.Swarms {
		for _, r := range w.Replicas {
			furthest[w.ID] = max(furthest[w.ID], r.Applied)
		}
	}
	for _, w := range s.Swarms {
		behind := func(r node.ReplicaStatus) bool {
			return r.Node != w.Joining && r.Node != w.Leaving && r.Applied < furthest[w.ID]
		}
		if slices.ContainsFunc(w.Replicas, behind) {
			return false
		}
	}
	return true
}
