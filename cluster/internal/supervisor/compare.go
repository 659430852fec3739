package supervisor

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/consensus"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/transport/wire"
)

// compareAfter is the delay between a consistency check and asking the others, who may apply it later.
const compareAfter = 3 * time.Second

// ErrDiverged reports a replica whose state differs from that of the majority.
var ErrDiverged = errors.New("its state differs from that of most replicas")

// compare compares the replica's state with the others' after each consistency check. It runs until ctx ends
// or the replica has diverged, and returns the damage.
func (sv *Supervisor) compare(ctx context.Context, group ident.SwarmID, g *consensus.Group) error {
	for {
		own, next := g.State()
		select {
		case <-next:
		case <-ctx.Done():
			return nil
		}
		retry.Wait(ctx, nil, sv.cfg.CompareAfter)
		if own, _ = g.State(); ctx.Err() != nil || own.Index == 0 {
			continue
		}
		members := Voters(g)
		var others []consensus.Sum
		for _, s := range sv.cfg.Peers.GroupStatuses(group, members, sv.cfg.Self, wire.Peer.BriefStatus) {
			if s.State != nil {
				others = append(others, consensus.Sum(*s.State))
			}
		}
		if consensus.Diverged(own, others, len(members)) {
			return &fault.Error{Kind: fault.Corrupt, Op: "compare replica of swarm " + group.String(),
				Cause: ErrDiverged}
		}
	}
}

// Voters returns the nodes whose replicas have a vote.
func Voters(g *consensus.Group) (out []ident.NodeID) {
	servers, _, err := g.Servers()
	if err != nil {
		return nil
	}
	for _, s := range servers {
		if !s.NonVoter && !slices.Contains(out, s.ID.Node) {
			out = append(out, s.ID.Node)
		}
	}
	return out
}
