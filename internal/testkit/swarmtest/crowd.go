package swarmtest

import (
	"context"
	"encoding/binary"
	"net"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/transport/rpc"
)

// Crowd enters users without accounts into a cluster's roster, with an invitation that has so many uses.
func Crowd(t testing.TB, invitation string, users int, dial func(ctx context.Context, network, addr string) (net.Conn, error)) {
	t.Helper()
	link, err := admission.ParseLink(invitation)
	if err != nil {
		t.Fatal(err)
	}
	node := link.Cluster.Bootstrap[0]
	var all errgroup.Group
	all.SetLimit(8)
	for i := range users {
		all.Go(func() error {
			// A node rations the calls of a connection that it has not admitted.
			conn, err := rpc.DialNode(node.NodeID, node.ClientAddrs, dial)
			if err != nil {
				return err
			}
			defer conn.Close()
			seed := link.Key()
			binary.BigEndian.PutUint32(seed[:], uint32(i))
			return rpc.Enroll(t.Context(), conn, link.Redeem(private.KeyOf(seed).Signing()))
		})
	}
	if err := all.Wait(); err != nil {
		t.Fatalf("enter %d users: %v", users, err)
	}
}
