package node

import (
	"context"
	"time"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/retry"
)

// electionWait is how long an operator's change waits for the directory to have a leader. It is shorter than the
// timeout of the commands, so that they report the cause.
const electionWait = 7 * time.Second

// submitAcrossElection calls submit until it succeeds, fails for good, or electionWait has passed. A node serves
// clients, and reports that it is ready, while the directory elects a leader.
func submitAcrossElection[T any](ctx context.Context, submit func(context.Context, T) error, command T) error {
	deadline := time.Now().Add(electionWait)
	for pause := time.Duration(0); ; {
		err := submit(ctx, command)
		if fault.KindOf(err) != fault.Unavailable || time.Now().After(deadline) {
			return err
		}
		pause = retry.Double(pause, 20*time.Millisecond, 500*time.Millisecond)
		if retry.Sleep(ctx, pause) != nil {
			return err
		}
	}
}
