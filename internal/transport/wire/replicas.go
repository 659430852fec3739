package wire

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math"
	"time"

	"google.golang.org/grpc"

	"github.com/starling-swarm/starling/internal/ident"
	pb "github.com/starling-swarm/starling/proto/starling/v1"
)

// SnapshotOffer describes a snapshot that a follower can fetch from its leader. See consensus.SnapshotOffer.
type SnapshotOffer struct {
	Index, Term uint64
	Prefix      [32]byte
	Name        string
	Size, Bytes uint64
}

// ReadSnapshotOffer validates and converts a request. Errors: Invalid.
func ReadSnapshotOffer(q *pb.OfferSnapshotRequest) (SnapshotOffer, error) {
	o := SnapshotOffer{Index: q.GetIndex(), Term: q.GetTerm(), Name: q.GetOutline(), Size: q.GetStateBytes(),
		Bytes: q.GetOutlineBytes()}
	// A row of an outline has at most its checksum more than the same row of the state.
	if len(q.GetPrefix()) != len(o.Prefix) || len(o.Name) > math.MaxUint8 || o.Bytes/2 > o.Size {
		return o, bad("offer of a snapshot is malformed")
	}
	copy(o.Prefix[:], q.GetPrefix())
	return o, nil
}

// OfferSnapshot makes a follower fetch a snapshot, and reports whether it has finished.
func (p Peer) OfferSnapshot(ctx context.Context, swarm ident.SwarmID, o SnapshotOffer) (fetched bool, _ error) {
	resp, err := pb.NewReplicasClient(p.Conn).OfferSnapshot(ctx, &pb.OfferSnapshotRequest{Swarm: uint32(swarm),
		Index: o.Index, Term: o.Term, Prefix: o.Prefix[:], Outline: o.Name, OutlineBytes: o.Bytes, StateBytes: o.Size})
	return resp.GetFetched(), err
}

// ConfirmLoss returns a replica's signature for an encoded statement of a loss.
func (p Peer) ConfirmLoss(ctx context.Context, command []byte) (signature [64]byte, _ error) {
	resp, err := pb.NewReplicasClient(p.Conn).ConfirmLoss(ctx, &pb.ConfirmLossRequest{Command: command})
	if err != nil {
		return signature, err
	}
	if len(resp.GetSignature()) != len(signature) {
		return signature, bad("confirmation has a malformed signature")
	}
	return [64]byte(resp.GetSignature()), nil
}

// Outline writes the stream of a snapshot's outline from an offset on.
func (p Peer) Outline(ctx context.Context, swarm ident.SwarmID, name string, offset uint64, to io.Writer) error {
	q := &pb.OutlineRequest{Swarm: uint32(swarm), Name: name, Offset: offset}
	return receiveAll(ctx, pb.NewReplicasClient(p.Conn).Outline, q, func(m *pb.OutlineResponse) error {
		if len(m.GetData()) == 0 {
			return bad("outline has an empty part")
		}
		_, err := to.Write(m.GetData())
		return err
	})
}

// Records calls row with the answer to each reference.
func (p Peer) Records(ctx context.Context, swarm ident.SwarmID, references [][]byte, headers bool,
	row func([]byte) error) error {
	q := &pb.RecordsRequest{Swarm: uint32(swarm), References: references, Headers: headers}
	return receiveAll(ctx, pb.NewReplicasClient(p.Conn).Records, q, func(m *pb.RecordsResponse) error {
		if len(m.GetRows()) == 0 {
			return bad("answer has no records")
		}
		for _, b := range m.GetRows() {
			if err := row(b); err != nil {
				return err
			}
		}
		return nil
	})
}

// stallLimit is the longest silence of a stream. That allows lines down to about 25 kbit/s.
const stallLimit = time.Minute

// PartTimeout bounds a call that fetches one part of a transfer, or another message whose progress cannot be seen.
// That allows 300 kB at 80 kbit/s. The connection's keepalive detects a dead peer sooner.
const PartTimeout = 30 * time.Second

// receiveAll makes a streaming call, and passes each message to got.
func receiveAll[Q, M any](ctx context.Context,
	call func(context.Context, Q, ...grpc.CallOption) (grpc.ServerStreamingClient[M], error), q Q, got func(*M) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stalled := time.AfterFunc(stallLimit, cancel)
	defer stalled.Stop()
	stream, err := call(ctx, q)
	if err != nil {
		return err
	}
	for {
		m, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if err := got(m); err != nil {
			return err
		}
		stalled.Reset(stallLimit)
	}
}

// OutlineWriter is the other end of Peer.Outline. Each write is one message.
type OutlineWriter struct {
	Stream grpc.ServerStreamingServer[pb.OutlineResponse]
}

func (w OutlineWriter) Write(b []byte) (int, error) {
	if err := w.Stream.Send(&pb.OutlineResponse{Data: bytes.Clone(b)}); err != nil { // gRPC may keep a message
		return 0, err
	}
	return len(b), nil
}

// recordsChunk is the size in bytes at which a message of rows is sent.
const recordsChunk = 32 << 10

// SendRecords is the other end of Peer.Records. each produces the rows, and must not change them afterwards.
func SendRecords(s grpc.ServerStreamingServer[pb.RecordsResponse], each func(row func([]byte) error) error) error {
	m, size := new(pb.RecordsResponse), 0
	err := each(func(row []byte) error {
		m.Rows = append(m.Rows, row)
		size += len(row)
		if size < recordsChunk {
			return s.Context().Err()
		}
		full := m
		m, size = new(pb.RecordsResponse), 0
		return s.Send(full)
	})
	if err != nil || len(m.Rows) == 0 {
		return err
	}
	return s.Send(m)
}
