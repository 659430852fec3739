package rpc

import (
	"context"
	"math"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	pb "github.com/starling-swarm/starling/proto/starling/v1"
)

// busyHeader is in the responses of a client listener while the cluster is slow from load.
const busyHeader = "starling-busy"

// tellBusy returns the interceptor that sets busyHeader. busy may be nil.
func tellBusy(busy func() bool) grpc.UnaryServerInterceptor {
	return func(ctx context.Context, req any, _ *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
		if busy != nil && busy() {
			_ = grpc.SetHeader(ctx, metadata.Pairs(busyHeader, "1")) // fails only if the call has ended
		}
		return handle(ctx, req)
	}
}

// AskBusy is Ping that also reports whether the node says that the cluster is slow from load.
func (c *Conn) AskBusy(ctx context.Context) (bool, error) {
	var header metadata.MD
	_, err := pb.NewClientsClient(c).Directory(ctx, directoryRequest(math.MaxUint64), grpc.Header(&header))
	return len(header.Get(busyHeader)) > 0, FromStatus("ping node", err)
}
