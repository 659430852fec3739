package core

import (
	"context"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
)

// OthersAgree reports whether a replica other than by answers the unsigned request r with results that agree
// accepts. Replicas that lag get a short time to catch up. Errors: Unavailable, ctx's.
func (c *Core) OthersAgree(ctx context.Context, r envelope.Request, by ident.NodeID,
	agree func([]envelope.Result) bool) (bool, error) {
	return c.confirmedByReplica(ctx, &proof{ask: r, agree: func(results []envelope.Result) bool {
		return len(results) == len(r.Ops) && agree(results)
	}}, nil, by)
}
