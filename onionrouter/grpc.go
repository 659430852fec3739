package onionrouter

import (
	"context"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/starling-swarm/starling/internal/transport/cellstream"
)

// errEnded is the status with which a circuit ends for its neighbours once its create packet is read. A bad key, a replay, an
// unknown next hop and an orderly close must be indistinguishable.
var errEnded = status.Error(codes.Unavailable, "circuit ended")

// RegisterClient serves guards' circuits on the client listener: only hop 1 is accepted there.
func (r *Router) RegisterClient(s grpc.ServiceRegistrar) {
	cellstream.Register(s, func(ctx context.Context, st cellstream.Stream) error {
		from := entry{client: true, conn: "unknown"}
		if p, ok := peer.FromContext(ctx); ok {
			from.conn = p.Addr.String()
		}
		if r.cfg.Admit != nil {
			var err error
			if from.admitted, err = r.cfg.Admit(ctx, cellstream.Pass(ctx)); err != nil {
				r.refused.Add(1)
				r.refusals.add(causeNotAdmitted)
				return err
			}
		}
		if r.cfg.UserOf != nil {
			from.user = r.cfg.UserOf(cellstream.Pass(ctx))
		}
		return r.serve(ctx, st, from)
	})
}

// RegisterPeer serves circuits on the peer listener: hops 2 to 4.
func (r *Router) RegisterPeer(s grpc.ServiceRegistrar) { cellstream.Register(s, r.servePeer) }

func (r *Router) servePeer(ctx context.Context, s cellstream.Stream) error {
	return r.serve(ctx, s, entry{})
}
