package wire

import (
	"context"
	"crypto/sha256"

	"github.com/starling-swarm/starling/internal/admission"
	pb "github.com/starling-swarm/starling/proto/starling/v1"
)

// RosterPartSize is the size in bytes of each part of a roster but the last.
const RosterPartSize = 32 << 10

// RosterNews describes a node's roster to a caller that has an earlier one.
type RosterNews struct {
	Serial    uint64
	Digest    [32]byte // of the encoding; zero unless the roster is newer than the caller's
	HasDeltas bool     // the node has all deltas since the caller's roster
	Deltas    [][]byte // the first of them
}

// RosterNewsProto converts n to its protobuf message.
func RosterNewsProto(n RosterNews) *pb.RosterResponse {
	p := &pb.RosterResponse{Serial: n.Serial, HasDeltas: n.HasDeltas, Deltas: n.Deltas}
	if n.Digest != [32]byte{} {
		p.Digest = n.Digest[:]
	}
	return p
}

// RosterNews asks what has changed since the roster with the given serial. deltaBytes must be positive.
func (p Peer) RosterNews(ctx context.Context, since uint64, deltaBytes int) (RosterNews, error) {
	resp, err := pb.NewUpkeepClient(p.Conn).Roster(ctx, &pb.RosterRequest{NewerThan: since, DeltaBytes: uint32(deltaBytes)})
	if err != nil {
		return RosterNews{}, err
	}
	n := RosterNews{Serial: resp.GetSerial(), HasDeltas: resp.GetHasDeltas(), Deltas: resp.GetDeltas()}
	for _, delta := range n.Deltas {
		deltaBytes -= len(delta)
	}
	if deltaBytes < 0 || n.Serial > since && len(resp.GetDigest()) != len(n.Digest) {
		return RosterNews{}, bad("roster has too many deltas, or a malformed digest")
	}
	copy(n.Digest[:], resp.GetDigest())
	return n, nil
}

// RosterPosition is a position in the encoded roster that has the digest.
type RosterPosition struct {
	Digest [32]byte
	Offset int
}

// RosterPositionProto converts at to its protobuf message.
func RosterPositionProto(at RosterPosition) *pb.RosterPosition {
	return &pb.RosterPosition{Digest: at.Digest[:], Offset: uint32(at.Offset)}
}

// ReadRosterPosition validates and converts a position. Errors: Invalid.
func ReadRosterPosition(p *pb.RosterPosition) (RosterPosition, error) {
	if len(p.GetDigest()) != sha256.Size || p.GetOffset() > admission.MaxRoster {
		return RosterPosition{}, bad("position in a roster is malformed")
	}
	return RosterPosition{Digest: [32]byte(p.GetDigest()), Offset: int(p.GetOffset())}, nil
}

// RosterPart returns the part of a roster at a position, or else the first part of another roster.
func (p Peer) RosterPart(ctx context.Context, want RosterPosition) (at RosterPosition, part []byte, _ error) {
	ctx, cancel := context.WithTimeout(ctx, PartTimeout)
	defer cancel()
	resp, err := pb.NewUpkeepClient(p.Conn).Roster(ctx, &pb.RosterRequest{Resume: RosterPositionProto(want)})
	if err != nil {
		return at, nil, err
	}
	if at, err = ReadRosterPosition(resp.GetPosition()); err != nil {
		return at, nil, err
	}
	if at != want && at.Offset != 0 || len(resp.GetPart()) > RosterPartSize {
		return at, nil, bad("part of a roster is misplaced or too long")
	}
	return at, resp.GetPart(), nil
}
