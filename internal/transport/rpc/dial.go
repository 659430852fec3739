package rpc

import (
	"context"
	"crypto/tls"
	"errors"
	"math"
	"net"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/keepalive"

	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/transport/machinenet"
	"github.com/starling-swarm/starling/internal/transport/proxy"
	pb "github.com/starling-swarm/starling/proto/starling/v1"
)

// DialFunc opens a raw connection; net.Dialer.DialContext is one, a fault switch another.
type DialFunc func(ctx context.Context, network, addr string) (net.Conn, error)

// PeerDialer opens connections to the peer listeners of other nodes.
type PeerDialer struct {
	id   *Identity
	dial DialFunc
}

// NewPeerDialer returns a dialer that presents id. A nil dial is the plain network.
func NewPeerDialer(id *Identity, dial DialFunc) *PeerDialer {
	return &PeerDialer{id: id, dial: orNet(dial)}
}

func orNet(dial DialFunc) DialFunc {
	if dial == nil {
		return machinenet.DialContext
	}
	return dial
}

// Raft opens a Raft connection to the node want at addr. It gives up when ctx ends, and after 5 s. Errors:
// Unavailable, Denied (another node answers there).
func (d *PeerDialer) Raft(ctx context.Context, addr string, want ident.NodeID) (net.Conn, error) {
	return dialPinned(ctx, d.dial, addr, dialTLS(d.id, want, protoRaft), handshakeTimeout)
}

// GRPC returns a connection to the node want. It connects when it is first used, and again by itself; resolve
// gives the address at each attempt. Calls on it return *fault.Error.
func (d *PeerDialer) GRPC(want ident.NodeID, resolve func() (addr string,
	err error)) (*grpc.ClientConn, error) {
	return newConn(want, func(ctx context.Context) (net.Conn, error) {
		addr, err := resolve()
		if err != nil {
			return nil, err
		}
		c, err := dialPinned(ctx, d.dial, addr, dialTLS(d.id, want, protoGRPC), handshakeTimeout)
		if err != nil {
			return nil, err
		}
		return coalesce(c), nil
	})
}

// DialNode returns a client's connection to the client listener of the node want. All addresses are tried in
// parallel and the first that proves to be the node is used. Nothing is sent before the first call. Errors:
// Unavailable (no address), Internal.
func DialNode(want ident.NodeID, addrs []string, dial DialFunc) (*grpc.ClientConn, error) {
	if len(addrs) == 0 {
		return nil, fault.New(fault.Unavailable, "dial node "+want.Short(), "has no client address")
	}
	return newConn(want, func(ctx context.Context) (net.Conn, error) {
		c, err := race(ctx, clientDial(dial), addrs, dialTLS(nil, want, protoGRPC))
		if err != nil {
			return nil, err
		}
		return withPreface(c), nil
	}, connectWithin(proxy.Timeout+handshakeTimeout))
}

// connectWithin returns the option that bounds one attempt to connect, and paces the attempts.
func connectWithin(limit time.Duration) grpc.DialOption {
	return grpc.WithConnectParams(grpc.ConnectParams{MinConnectTimeout: limit,
		Backoff: backoff.Config{BaseDelay: 50 * time.Millisecond, Multiplier: 1.6, Jitter: 0.2, MaxDelay: 2 * time.Second}})
}

// newConn creates a gRPC connection over the connections that dial returns. opts override the defaults.
func newConn(want ident.NodeID, dial func(context.Context) (net.Conn, error),
	opts ...grpc.DialOption) (*grpc.ClientConn, error) {
	conn, err := grpc.NewClient("passthrough:///"+want.String(), append([]grpc.DialOption{
		grpc.WithTransportCredentials(established{}),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return dial(ctx) }),
		grpc.WithStaticStreamWindowSize(wideWindow),
		grpc.WithStaticConnWindowSize(connWindow),
		grpc.WithIdleTimeout(0),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: keepaliveTime, Timeout: keepaliveTimeout,
			PermitWithoutStream: true}),
		connectWithin(2 * handshakeTimeout),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxMessage)),
		grpc.WithUnaryInterceptor(unaryFaults),
		grpc.WithStreamInterceptor(streamFaults),
	}, opts...)...)
	if err != nil {
		return nil, fault.Wrap(fault.Internal, "dial node "+want.Short(), err)
	}
	return conn, nil
}

func dialPinned(ctx context.Context, dial DialFunc, addr string, cfg *tls.Config,
	connectTimeout time.Duration) (net.Conn, error) {
	// Connecting and the handshake have separate timeouts. Both take long on a slow link, and one longer
	// timeout would delay giving up on a dead address.
	connecting, cancel := context.WithTimeout(ctx, connectTimeout)
	raw, err := dial(connecting, "tcp", addr)
	cancel()
	if err != nil {
		return nil, fault.Wrap(fault.Unavailable, "dial "+addr, err)
	}
	ctx, cancel = context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	conn := tls.Client(raw, cfg)
	if err := conn.HandshakeContext(ctx); err != nil {
		_ = raw.Close()
		kind := fault.Unavailable
		if errors.Is(err, fault.Denied) { // another node answers there
			kind = fault.Denied
		}
		return nil, fault.Wrap(kind, "dial "+addr, err)
	}
	if got := conn.ConnectionState().NegotiatedProtocol; got != cfg.NextProtos[0] {
		_ = conn.Close()
		return nil, fault.New(fault.Unavailable, "dial "+addr, "speaks %q, want %q", got, cfg.NextProtos[0])
	}
	return conn, nil
}

// FetchDirectory asks a node's client listener for a directory newer than the given version. The signed
// directory is nil if the node has none; it is not verified here. nodeTime is the node's clock. Errors:
// Unavailable (also when ctx ended), Invalid with fault.ErrVersion (the node refuses this program's protocol), those of
// the node, and those of directory.DecodeSigned.
func FetchDirectory(ctx context.Context, conn grpc.ClientConnInterface,
	newerThan uint64) (signed *directory.Signed, nodeTime time.Time, err error) {
	began := time.Now()
	resp, err := askDirectory(ctx, conn, newerThan)
	if err != nil {
		return nil, time.Time{}, err
	}
	nodeTime = time.UnixMilli(resp.GetNodeTimeMs())
	if len(resp.GetSignedDirectory()) == 0 {
		return nil, nodeTime, nil
	}
	if time.Since(began) > staleTime {
		if _, nodeTime, err = DirectoryVersion(ctx, conn); err != nil { // the directory is too costly to discard
			nodeTime = time.UnixMilli(resp.GetNodeTimeMs()).Add(time.Since(began))
		}
	}
	signed, err = directory.DecodeApart(resp.GetSignedDirectory(), resp.GetCharters())
	return signed, nodeTime, err
}

// staleTime is the length of a download after which the node's time in it would look like a wrong clock.
const staleTime = 2 * time.Second

// DirectoryVersion asks a node for the version of its directory, which is 0 if it has none, and for its clock.
// Errors: as FetchDirectory.
func DirectoryVersion(ctx context.Context, conn grpc.ClientConnInterface) (uint64, time.Time, error) {
	resp, err := askDirectory(ctx, conn, math.MaxUint64)
	return resp.GetVersion(), time.UnixMilli(resp.GetNodeTimeMs()), err
}

// UnknownAddresses returns the dialable addresses of nodes that d does not have for them. d may be nil.
func UnknownAddresses(d *directory.Directory, nodes []directory.Bootstrap) (unknown []string) {
	for _, b := range nodes {
		var known []string
		if d != nil {
			if node, listed := d.Node(b.NodeID); listed {
				known = node.ClientAddrs
			}
		}
		for _, addr := range Dialable(b.ClientAddrs) {
			if !slices.Contains(known, addr) {
				unknown = append(unknown, addr)
			}
		}
	}
	return unknown
}

func directoryRequest(newerThan uint64) *pb.DirectoryRequest {
	return &pb.DirectoryRequest{NewerThan: newerThan, CurrentProtocol: uint32(directory.CurrentProtocol)}
}

// askDirectory sends a directoryRequest, and converts a refusal of this program's protocol to an error.
func askDirectory(ctx context.Context, conn grpc.ClientConnInterface, newerThan uint64) (*pb.DirectoryResponse, error) {
	const op = "fetch directory"
	resp, err := pb.NewClientsClient(conn).Directory(ctx, directoryRequest(newerThan))
	if err != nil {
		return nil, FromStatus(op, err)
	}
	if needs := resp.GetOldestProtocol(); needs != 0 {
		return nil, fault.Mismatch(op, "this program has protocol %d, the cluster needs %d: upgrade this device",
			directory.CurrentProtocol, needs).Because(reason.DeviceTooOld)
	}
	return resp, nil
}

// Join sends a new node's registration with a join token, and returns the cluster secret. Errors: as
// FetchDirectory.
func Join(ctx context.Context, conn grpc.ClientConnInterface, register []byte) (private.Key, error) {
	resp, err := pb.NewClientsClient(conn).Join(ctx, &pb.JoinRequest{Register: register})
	if err != nil {
		return private.Key{}, FromStatus("join cluster", err)
	}
	var secret [private.Size]byte
	if copy(secret[:], resp.GetSecret()) != len(secret) || len(resp.GetSecret()) != len(secret) {
		return private.Key{},
			fault.New(fault.Invalid, "join cluster", "the secret has %d bytes", len(resp.GetSecret()))
	}
	return private.KeyOf(secret), nil
}

// FetchClusterFile asks a node for its cluster file, for a client that has only a link; the caller checks it
// with Link.Accept. Errors: as FetchDirectory.
func FetchClusterFile(ctx context.Context, conn grpc.ClientConnInterface) (*directory.ClusterFile, error) {
	resp, err := pb.NewClientsClient(conn).ClusterFile(ctx, &pb.ClusterFileRequest{})
	if err != nil {
		return nil, FromStatus("fetch cluster file", err)
	}
	return directory.ParseClusterFile(resp.GetClusterFile())
}

// Enroll sends a signed change of the roster to a node's client listener. Errors: as FetchDirectory.
func Enroll(ctx context.Context, conn grpc.ClientConnInterface, change []byte) error {
	_, err := pb.NewEnrollmentsClient(conn).Enroll(ctx, &pb.EnrollRequest{Change: change})
	return FromStatus("", err)
}

// FetchStanding asks a node what the roster says about the holder of a pass. Errors: as FetchDirectory.
func FetchStanding(ctx context.Context, conn grpc.ClientConnInterface, pass []byte) (admission.Standing, error) {
	const maxAnswer = 1 << 10
	resp, err := pb.NewStandingsClient(conn).Standing(ctx, &pb.StandingRequest{Pass: pass},
		grpc.MaxCallRecvMsgSize(maxAnswer))
	s := admission.Standing{ID: resp.GetId(), Label: resp.GetLabel(), CanInvite: resp.GetCanInvite(), Steward: resp.GetSteward()}
	copy(s.Commitment[:], resp.GetCommitment())
	return s, FromStatus("", err)
}
