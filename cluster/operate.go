package cluster

import (
	"context"

	"github.com/starling-swarm/starling/cluster/internal/dirstate"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/unixms"
)

// What operators order. The cluster's admin key signs an order; any node takes it.
type (
	Verb   = dirstate.Verb
	Order  = dirstate.Order
	Ticket = dirstate.Ticket
	Move   = dirstate.Move

	Transfer = dirstate.Transfer
)

// The verbs: the first three are about a node, the next two about a ticket, Limit about all, the others about
// slots.
const (
	Drain   = dirstate.Drain
	Undrain = dirstate.Undrain
	Remove  = dirstate.Remove
	Admit   = dirstate.Admit
	Revoke  = dirstate.Revoke
	Limit   = dirstate.Limit

	Split     = dirstate.Split
	Merge     = dirstate.Merge
	MoveSlots = dirstate.MoveSlots
	Halt      = dirstate.Halt
)

// MaxTicketLife is how long a ticket may hold.
const MaxTicketLife = dirstate.MaxTicketLife

// SignOrder returns what Operate takes.
func SignOrder(admin private.SigningKey, o Order) []byte {
	return dirstate.Encode(dirstate.NewOperate(admin, &o))
}

// Operate brings a signed order to the directory and returns once it is in its log. What follows from it goes
// on by itself, whoever waits for it.
//
// Errors: Unauthenticated (another key signed it), Denied (clocks are apart, or the node must not leave),
// NotFound, Stale (a newer order was given), Invalid, Unavailable (no quorum; trying again is safe).
func (n *Node) Operate(ctx context.Context, order []byte) error {
	const op = "give order"
	c, err := dirstate.Decode(order)
	if err != nil {
		return err
	}
	if _, ok := c.(*dirstate.Operate); !ok {
		return fault.New(fault.Invalid, op, "is a %T, want an order", c)
	}
	ctx, cancel, err := n.callContext(ctx)
	if err != nil {
		return err
	}
	defer cancel()
	_, err = n.submit(ctx, order)
	return err
}

// Foresee returns which replicas an order about a node would move, and which would wait because no node can
// take them. Errors: Unavailable (there is no directory yet), NotFound.
func (n *Node) Foresee(verb Verb, id ident.NodeID) (moves, waiting []Move, err error) {
	const op = "foresee moves"
	d, _ := n.view.Current()
	if d == nil {
		return nil, nil, fault.New(fault.Unavailable, op, "this node has no directory yet")
	}
	if _, ok := d.Node(id); !ok {
		return nil, nil, fault.New(fault.NotFound, op, "the directory does not list node %s", id.Short())
	}
	moves, waiting = dirstate.Foresee(d, verb, id)
	return moves, waiting, nil
}

// Tickets returns what still lets nodes join. Errors: Unavailable (this node does not sign the directory, and
// does not know).
func (n *Node) Tickets() (out []Ticket, err error) {
	g := n.dirGroup.Load()
	if g == nil {
		return nil, fault.New(fault.Unavailable, "list join tokens", "this node does not sign the directory")
	}
	g.fsm.with(func(s *dirstate.State) { out = s.Tickets(unixms.Of(n.now())) })
	return out, nil
}
