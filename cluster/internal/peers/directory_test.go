package peers

import (
	"testing"

	"google.golang.org/grpc"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/internal/transport/rpc"
	pb "github.com/starling-swarm/starling/proto/starling/v1"
)

// largeDirectory serves as many bytes as the directory of 50 nodes has.
type largeDirectory struct {
	pb.UnimplementedDirectoriesServer
}

func (largeDirectory) Watch(_ *pb.WatchRequest, out grpc.ServerStreamingServer[pb.WatchResponse]) error {
	signed := directory.Signed{Body: make([]byte, 300_000), Signatures: make([]directory.Signature, 1)}
	return out.Send(&pb.WatchResponse{SignedDirectory: signed.Encode()})
}

func TestPeersDirectoryArrivesOnASlowLine(t *testing.T) {
	testenv.Bubble(t, func(t *testing.T) {
		network := memnet.New(1)
		network.Shape(memnet.Quality{Rate: memnet.Mbit / 4}, "near")
		key := private.KeyOf([32]byte{1}).Signing()
		identity, err := rpc.NewIdentity(key)
		if err != nil {
			t.Fatal(err)
		}
		l, err := network.Host("far").Listen("tcp", ":1")
		if err != nil {
			t.Fatal(err)
		}
		far := rpc.NewPeerListener(l, rpc.PeerConfig{Identity: identity,
			Trust: func(ident.NodeID) rpc.Trust { return rpc.Member }})
		pb.RegisterDirectoriesServer(far.Server(), largeDirectory{})
		go func() { _ = far.Serve(t.Context()) }()
		defer far.Close()
		c := New(Config{Dialer: rpc.NewPeerDialer(identity, network.Host("near").DialContext),
			Addr: func(ident.NodeID) (string, error) { return "far:1", nil }})
		defer c.Close()
		public := key.Public()
		if c.DirectoryOf(t.Context(), ident.NodeIDOf(public[:])) == nil {
			t.Error("got no directory, want the one that takes 10 s")
		}
	})
}
