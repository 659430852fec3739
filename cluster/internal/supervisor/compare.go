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
	"github.com/starling-swarm/starling/internal/wire"
)

// compareAfter is how long a replica waits after a tally until it asks the others: they apply it a little
// later or earlier.
const compareAfter = 3 * time.Second

// ErrDiverged is in the chain of the damage of a replica whose state is not what the others have.
var ErrDiverged = errors.New("its state differs from that of most replicas")

// compare holds the state of the node's replica against the others' after every tally, until it is the odd
// one out or ctx ends. It returns the damage.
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
			return &fault.Error{Kind: fault.Corrupt, Op: "compare replica of swarm " + group.String(), Cause: ErrDiverged}
		}
	}
}

// Voters are the nodes whose replicas have a vote.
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
