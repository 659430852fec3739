package cluster

import (
	"context"

	"github.com/starling-swarm/starling/cluster/internal/statemachine"
)

// raiseFloor keeps the swarm from reusing sequence numbers, if all nodes can. This replica must lead.
func (r *replica) raiseFloor(ctx context.Context) error {
	if r.n.view.RequireProtocol3("raise floor") != nil {
		return nil
	}
	_, err := r.propose(ctx, func(s statemachine.Stamp) statemachine.Command {
		return &statemachine.Floor{Stamp: s}
	})
	return err
}
