package dirservice

import (
	"context"
	"slices"

	"github.com/starling-swarm/starling/cluster/internal/dirstate"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// Ballots returns the charters that lack votes of signers. Only signers know them.
func (svc *Service) Ballots() (ballots []directory.Charter) {
	if g := svc.replica.Load(); g != nil {
		g.fsm.with(func(s *dirstate.State) { ballots = slices.Clone(s.Ballots()) })
	}
	return ballots
}

// Amend submits a charter with its votes. See cluster.Node.Amend.
func (svc *Service) Amend(ctx context.Context, c *directory.Charter) error {
	d, _ := svc.view.Current()
	if d == nil {
		return fault.New(fault.Unavailable, "change admin keys", "this node has no directory yet")
	}
	// A leader of an earlier release would only report a command that it cannot decode.
	if err := dirstate.RequireCharters(d); err != nil {
		return err
	}
	ctx, cancel, err := svc.cfg.CallContext(ctx)
	if err != nil {
		return err
	}
	defer cancel()
	_, err = svc.Submit(ctx, dirstate.Encode(&dirstate.Amend{Charter: *c}))
	return err
}

// signersCanVote reports whether the signers can appoint the next set by their own votes.
func (svc *Service) signersCanVote(ctx context.Context, now, next *directory.SignerSet) bool {
	if (now.Number+1)%directory.AdminSets == 0 {
		return false
	}
	voters := 0
	for _, id := range now.Nodes() {
		if svc.peers.Reachable(ctx, id) {
			voters++
		}
	}
	away := func(id ident.NodeID) bool { return !svc.peers.Reachable(ctx, id) }
	return voters >= int(now.T) && !slices.ContainsFunc(dirstate.Without(next.Nodes(), now.Nodes()), away)
}
