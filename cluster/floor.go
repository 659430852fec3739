package cluster

import (
	"context"

	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/fault"
)

// requireProtocol3 fails while any node runs protocol 2, which cannot decode floors and replays.
// Errors: Unavailable.
func (n *Node) requireProtocol3(op string) error {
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
	if r.n.requireProtocol3("raise floor") != nil {
		return nil
	}
	_, err := r.propose(ctx, func(s statemachine.Stamp) statemachine.Command {
		return &statemachine.Floor{Stamp: s}
	})
	return err
}
