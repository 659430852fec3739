package cluster

import (
	"context"

	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/transport/rpc"
	"github.com/starling-swarm/starling/internal/unixms"
)

// admitSteward returns the steward for whom a pass acts, once this node has the signers' roster, if it can get that.
// Errors: those of admission.Roster.CheckSteward, Unavailable.
func (n *Node) admitSteward(ctx context.Context, user, pass []byte) (steward admission.Key, err error) {
	d, _ := n.view.Current()
	keys := admission.OpenPasses(pass, n.id)
	if d == nil {
		return steward, errNoDirectory
	}
	if len(keys) != 1 || len(user) != len(steward) {
		return steward, admission.ErrStranger()
	}
	steward = admission.Key(user)
	check := func() error { return n.dir.Roster().CheckSteward(d.Params, steward, keys[0]) }
	if err := n.awaitRoster(ctx, check); err != nil {
		return steward, err
	}
	rpc.Admit(ctx)
	n.dir.FetchRoster(ctx) // only now, so that nobody else can cause polls at will
	return steward, check()
}

// report returns the state of the cluster to a steward. Errors: as admitSteward.
func (n *Node) report(ctx context.Context, user, pass []byte) (admission.Report, error) {
	steward, err := n.admitSteward(ctx, user, pass)
	if err != nil {
		return admission.Report{}, err
	}
	if n.cfg.Report == nil {
		return admission.Report{}, fault.New(fault.Unavailable, "", "this node reports no state")
	}
	r := n.cfg.Report()
	r.Users = n.dir.Roster().Admitted()
	r.OrdersLeft = n.dir.Roster().OrdersLeft(steward, unixms.Of(n.now()))
	return r, nil
}

// userPage returns a page of the roster's users to a steward. Errors: as admitSteward, Invalid.
func (n *Node) userPage(ctx context.Context, user, pass, after []byte) ([]byte, error) {
	if len(after) != len(admission.Key{}) {
		return nil, fault.New(fault.Invalid, "list users", "the position is malformed")
	}
	if _, err := n.admitSteward(ctx, user, pass); err != nil {
		return nil, err
	}
	return n.dir.Roster().Page(admission.Key(after)), nil
}
