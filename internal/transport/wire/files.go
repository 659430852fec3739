package wire

import (
	"context"

	"github.com/starling-swarm/starling/internal/ident"
	pb "github.com/starling-swarm/starling/proto/starling/v1"
)

// ExpireFiles asks a swarm's leader for one batch of an admin's order.
type ExpireFiles struct {
	Swarm         ident.SwarmID
	Order, Cursor []byte
	Last          ident.Slot
}

// ExpiredFiles is the answer to ExpireFiles.
type ExpiredFiles struct {
	Files, Bytes uint64
	Cursor       []byte
}

// ExpireFiles counts or deletes one batch of files.
func (p Peer) ExpireFiles(ctx context.Context, q *ExpireFiles) (*ExpiredFiles, error) {
	a, err := pb.NewFilesClient(p.Conn).ExpireFiles(ctx, &pb.ExpireFilesRequest{Swarm: uint32(q.Swarm), Order: q.Order,
		Cursor: q.Cursor, LastSlot: uint32(q.Last)})
	if err != nil {
		return nil, err
	}
	return &ExpiredFiles{Files: a.GetFiles(), Bytes: a.GetBytes(), Cursor: a.GetCursor()}, nil
}

// ReadExpireFiles validates and converts a request.
func ReadExpireFiles(q *pb.ExpireFilesRequest) (*ExpireFiles, error) {
	if q.GetLastSlot() >= ident.SlotCount {
		return nil, bad("order names a slot that does not exist")
	}
	return &ExpireFiles{Swarm: ident.SwarmID(q.GetSwarm()), Order: q.GetOrder(), Cursor: q.GetCursor(),
		Last: ident.Slot(q.GetLastSlot())}, nil
}
