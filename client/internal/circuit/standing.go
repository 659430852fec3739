package circuit

import (
	"context"

	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/rpc"
)

// Standing asks a guard, which knows the client's pass anyway, what the roster says about it. Errors: NotFound (the
// cluster is open, so guards get no pass), Unavailable, fault.ErrVersion, and the guard's refusal.
func (n *Network) Standing(ctx context.Context) (admission.Standing, error) {
	const op = "ask for the user's label"
	select {
	case <-n.started:
	case <-ctx.Done():
		return admission.Standing{}, fault.Wrap(fault.Unavailable, op, ctx.Err())
	}
	p, err := n.connectGuard(ctx, ident.NodeID{})
	if err == nil {
		err = p.view.dir.Require("labels of users", directory.InvitersProtocol)
	}
	if err != nil {
		return admission.Standing{}, err
	}
	pass := n.pass(p)
	if pass == nil {
		return admission.Standing{}, fault.New(fault.NotFound, op, "the cluster is open to anyone")
	}
	ctx, cancel := context.WithTimeout(ctx, enrollTimeout)
	defer cancel()
	return rpc.FetchStanding(ctx, p.conn, pass)
}
