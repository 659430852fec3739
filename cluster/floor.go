package cluster

import (
	"context"

	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/fault"
)

// floorAllowed returns why swarms may not use statemachine.Floor yet: nodes of protocol 2 cannot decode it.
// Errors: Unavailable.
func (n *Node) floorAllowed() error {
	const op = "raise the floor of sequence numbers"
	d, _ := n.view.current()
	if d == nil {
		return fault.New(fault.Unavailable, op, "this node has no directory yet")
	}
	if err := d.Require(op, 3); err != nil {
		return fault.New(fault.Unavailable, op, "%v", err)
	}
	return nil
}

// raiseFloor keeps the swarm from reusing sequence numbers, if all nodes can. This replica must lead.
func (r *replica) raiseFloor(ctx context.Context) error {
	if r.n.floorAllowed() != nil {
		return nil
	}
	_, err := r.propose(ctx, func(s statemachine.Stamp) statemachine.Command {
		return &statemachine.Floor{Stamp: s}
	})
	return err
}
