package wire

import (
	"context"
	"io"

	"google.golang.org/grpc"

	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
	pb "github.com/starling-swarm/starling/proto/starling/v1"
)

// Permit is the admin key's authorization for one node to read all swarms.
type Permit struct {
	SignedAt  unixms.Time `json:"signed_at"`
	Signature []byte      `json:"signature"`
}

// backupChunk is the size in bytes of the data in one message.
const backupChunk = 64 << 10

// Backup makes a swarm's leader take a snapshot, and returns its description and its bytes. The stream lives
// until ctx ends. With ownCopy, any replica sends all that it has instead.
func (p Peer) Backup(ctx context.Context, swarm ident.SwarmID, permit Permit, ownCopy bool) (SnapshotStatus, io.Reader,
	error) {
	s, err := pb.NewUpkeepClient(p.Conn).Backup(ctx,
		&pb.BackupRequest{Swarm: uint32(swarm), SignedAtMs: int64(permit.SignedAt), Permit: permit.Signature,
			OwnCopy: ownCopy})
	if err != nil {
		return SnapshotStatus{}, nil, err
	}
	first, err := s.Recv()
	if err != nil {
		return SnapshotStatus{}, nil, err
	}
	sum, err := readSnapshot(first.GetSnapshot())
	if err != nil || sum == nil {
		return SnapshotStatus{}, nil, bad("backup does not describe its snapshot")
	}
	return *sum, &backupReader{s: s}, nil
}

type backupReader struct {
	s    grpc.ServerStreamingClient[pb.BackupResponse]
	rest []byte
}

func (r *backupReader) Read(b []byte) (int, error) {
	if len(r.rest) == 0 {
		m, err := r.s.Recv()
		if err != nil {
			return 0, err
		}
		if r.rest = m.GetData(); len(r.rest) == 0 {
			return 0, bad("backup has an empty part")
		}
	}
	n := copy(b, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}

// SendBackup is the other end of Peer.Backup.
func SendBackup(s grpc.ServerStreamingServer[pb.BackupResponse], sum SnapshotStatus, r io.Reader) error {
	err := s.Send(&pb.BackupResponse{Snapshot: snapshotProto(&sum)})
	for left := sum.Size; err == nil && left > 0; {
		chunk := make([]byte, min(left, backupChunk)) // gRPC may keep a message after Send
		if _, err = io.ReadFull(r, chunk); err == nil {
			err = s.Send(&pb.BackupResponse{Data: chunk})
		}
		left -= uint64(len(chunk))
	}
	return err
}
