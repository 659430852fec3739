package wire

import (
	"context"
	"time"

	"google.golang.org/grpc"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/ident"
	pb "github.com/starling-swarm/starling/proto/starling/v1"
)

// Peer calls the services of another node's peer listener. Its methods and their streams return the
// connection's errors, which internal/transport/rpc classifies, or Invalid for a malformed response.
type Peer struct{ Conn grpc.ClientConnInterface }

// Submit sends a directory command to the directory's leader and returns the resulting version.
func (p Peer) Submit(ctx context.Context, command []byte, expect int) (uint64, error) {
	return p.submit(ctx, &pb.SubmitRequest{Command: command, BootstrapExpect: uint32(expect)})
}

// PassOn is like Submit for a command from another node. The receiver does not forward it again.
func (p Peer) PassOn(ctx context.Context, command []byte, expect int) (uint64, error) {
	return p.submit(ctx, &pb.SubmitRequest{Command: command, BootstrapExpect: uint32(expect),
		Forwarded: true})
}

func (p Peer) submit(ctx context.Context, q *pb.SubmitRequest) (uint64, error) {
	resp, err := pb.NewDirectoriesClient(p.Conn).Submit(ctx, q)
	return resp.GetVersion(), err
}

// Watch calls receive with each signed directory above version newerThan, until ctx ends, the stream breaks or
// receive fails.
func (p Peer) Watch(ctx context.Context, newerThan uint64, receive func(*directory.Signed) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	s, err := pb.NewDirectoriesClient(p.Conn).Watch(ctx, &pb.WatchRequest{NewerThan: newerThan})
	if err != nil {
		return err
	}
	for {
		m, err := s.Recv()
		if err != nil {
			return err
		}
		signed, err := directory.DecodeSigned(m.GetSignedDirectory())
		if err != nil {
			return err
		}
		if err := receive(signed); err != nil {
			return err
		}
	}
}

// Status returns a node's status.
func (p Peer) Status(ctx context.Context) (*NodeStatus, error) {
	return p.status(ctx, &pb.StatusRequest{})
}

// Release returns the version of a node's program, or "" if its status has none. Unlike Status, it accepts the answer of
// any release.
func (p Peer) Release(ctx context.Context) (string, error) {
	resp, err := pb.NewNodesClient(p.Conn).Status(ctx, &pb.StatusRequest{})
	return resp.GetRelease(), err
}

// BriefStatus is like Status without the expensive fields.
func (p Peer) BriefStatus(ctx context.Context) (*NodeStatus, error) {
	return p.status(ctx, &pb.StatusRequest{Brief: true})
}

// StatusOfEntry is BriefStatus with the digest of an entry in a group's log.
func (p Peer) StatusOfEntry(ctx context.Context, group ident.SwarmID, index uint64) (*NodeStatus, error) {
	return p.status(ctx, &pb.StatusRequest{Brief: true, Group: uint32(group), Index: index})
}

// DigestSnapshot is BriefStatus that also makes the peer compute the digest of its snapshot that ends at an entry. A
// later status has the result.
func (p Peer) DigestSnapshot(ctx context.Context, group ident.SwarmID, index uint64) (*NodeStatus, error) {
	return p.status(ctx, &pb.StatusRequest{Brief: true, Group: uint32(group), Index: index, DigestSnapshot: true})
}

// ReadReplica is BriefStatus that also makes the peer read all files of its replica of a group, unless it has begun to
// since a time. The group's status has Reading until that ends, and then Read.
func (p Peer) ReadReplica(ctx context.Context, group ident.SwarmID, since time.Time) (*NodeStatus, error) {
	within := max(time.Since(since).Milliseconds(), 1) // the clocks of two nodes may differ
	return p.status(ctx, &pb.StatusRequest{Brief: true, Group: uint32(group), ReadWithinMs: uint64(within)})
}

// Probe is BriefStatus for a node that calls its own address. It identifies the calling process.
func (p Peer) Probe(ctx context.Context, instance uint64, peerAddr string) (*NodeStatus, error) {
	return p.status(ctx, &pb.StatusRequest{Brief: true, Instance: instance, PeerAddr: peerAddr})
}

func (p Peer) status(ctx context.Context, q *pb.StatusRequest) (*NodeStatus, error) {
	resp, err := pb.NewNodesClient(p.Conn).Status(ctx, q)
	if err != nil {
		return nil, err
	}
	return ReadStatus(resp)
}

// Export returns a batch of the rows of slots that are moving to another swarm.
func (p Peer) Export(ctx context.Context, q *Export) (*Exported, error) {
	resp, err := pb.NewSwarmsClient(p.Conn).Export(ctx, &pb.ExportRequest{Swarm: uint32(q.Swarm), Move: q.Move,
		Cursor: q.Cursor, MinIndex: q.MinIndex, AnyReplica: q.AnyReplica, Limit: q.Limit})
	if err != nil {
		return nil, err
	}
	return ReadExported(resp)
}

// ForwardStream carries requests to a leader. Send and Recv may run concurrently, each in one goroutine.
type ForwardStream struct {
	s grpc.BidiStreamingClient[pb.ForwardRequest, pb.ForwardResponse]
}

// Forward opens a stream that lives until ctx ends.
func (p Peer) Forward(ctx context.Context) (*ForwardStream, error) {
	s, err := pb.NewSwarmsClient(p.Conn).Forward(ctx)
	return &ForwardStream{s}, err
}

// Send sends one request.
func (f *ForwardStream) Send(r *Request) error { return f.s.Send(RequestProto(r)) }

// Recv returns the next answer.
func (f *ForwardStream) Recv() (*Answer, error) {
	m, err := f.s.Recv()
	if err != nil {
		return nil, err
	}
	return ReadAnswer(m)
}

// FollowStream carries subscriptions to a leader. Send and Recv may run concurrently, each in one goroutine.
type FollowStream struct {
	s grpc.BidiStreamingClient[pb.FollowRequest, pb.FollowResponse]
}

// Follow opens a stream that lives until ctx ends.
func (p Peer) Follow(ctx context.Context) (*FollowStream, error) {
	s, err := pb.NewSwarmsClient(p.Conn).Follow(ctx)
	return &FollowStream{s}, err
}

// Send sends one message.
func (f *FollowStream) Send(m *Follow) error { return f.s.Send(FollowProto(m)) }

// Recv returns the next push.
func (f *FollowStream) Recv() (*Push, error) {
	m, err := f.s.Recv()
	if err != nil {
		return nil, err
	}
	return ReadPush(m)
}
